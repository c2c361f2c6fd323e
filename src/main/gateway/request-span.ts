/**
 * Ends the tracing span of a request, and sets its attributes. They have OpenTelemetry's names for HTTP and S3:
 * https://opentelemetry.io/docs/specs/semconv/http/http-spans/
 */
import { withoutUrlSecrets } from '../../shared/s3/url-secrets.ts'
import type { Span } from '../observability/tracing.ts'
import type { ClientRequest } from './client-request.ts'

export function endRequestSpan(span: Span, request: ClientRequest, clientAddress: string): void {
  const { head } = request.channel
  const { status, aborted, operation, bucketName, tenantId, error, requestId } = request
  // Health checks come every few seconds, and their traces would be useless.
  if (operation === 'Probe') return
  const isFailure = status >= 500
  span.end(
    operation,
    {
      'http.request.method': head.method,
      // Never add the query or other headers: they have signatures, session tokens and SSE-C keys.
      'url.path': withoutUrlSecrets(head.rawPath),
      'url.scheme': head.secure ? 'https' : 'http',
      'client.address': clientAddress,
      'user_agent.original': withoutUrlSecrets(head.headers.get('user-agent') ?? ''),
      'aws.request_id': requestId,
      ...(bucketName === '' ? {} : { 'aws.s3.bucket': bucketName }),
      ...(tenantId === null ? {} : { 'anvil.tenant': tenantId }),
      // Leave out the status if the client disconnected before the answer was complete.
      ...(aborted ? {} : { 'http.response.status_code': status }),
      ...(error === null ? {} : { 'anvil.error': error.code }),
      ...(isFailure ? { 'error.type': String(status) } : {}),
    },
    isFailure ? (error?.message ?? 'the request failed') : '',
  )
}
