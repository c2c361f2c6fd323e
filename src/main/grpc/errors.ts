/**
 * Turns errors into gRPC's codes. Causes go to the log, not to the client. s3/answers.ts does the same for the errors
 * that the gateway answers with.
 */
import { status, type ServiceError, Metadata } from '@grpc/grpc-js'
import { AnvilError, type AnvilErrorKind, unreachable } from '../../shared/errors.ts'
import type { Logger } from '../../shared/logger.ts'
import { ClientGone } from '../gateway/http/exchange.ts'
import { TokenError } from './tokens.ts'

/** An error with the gRPC status code that the client gets. */
export class RpcError extends Error {
  override readonly name = 'RpcError'
  readonly code: status
  readonly metadata: Metadata

  constructor(code: status, message: string, metadata = new Metadata()) {
    super(message)
    this.code = code
    this.metadata = metadata
  }
}

export function toServiceError(error: unknown, logger: Logger): ServiceError {
  const { code, message } = codeAndMessage(error)
  const isKnown = error instanceof RpcError
  if (code === status.INTERNAL && !isKnown) logger.error({ err: error }, 'a gRPC call failed')
  // grpc-js throws if it has to encode half of a surrogate pair.
  const details = message.toWellFormed()
  return Object.assign(new Error(details), { code, details, metadata: isKnown ? error.metadata : new Metadata() })
}

function codeAndMessage(error: unknown): { code: status; message: string } {
  if (error instanceof RpcError) return error
  if (error instanceof ClientGone) return { code: status.CANCELLED, message: error.message }
  if (error instanceof TokenError) return { code: status.UNAUTHENTICATED, message: error.message }
  if (error instanceof AnvilError && error.kind !== 'Internal')
    return { code: codeOf(error.kind), message: error.message }
  return { code: status.INTERNAL, message: 'an internal error; the log of the node has it' }
}

function codeOf(kind: Exclude<AnvilErrorKind, 'Internal'>): status {
  switch (kind) {
    case 'InvalidArgument':
    case 'InvalidRequest':
    case 'InvalidDigest':
    case 'BadDigest':
    case 'ContentSha256Mismatch':
    case 'IncompleteBody':
    case 'MissingContentLength':
    case 'EntityTooLarge':
    case 'EntityTooSmall':
    case 'InvalidPart':
    case 'InvalidPartOrder':
    case 'InvalidWriteOffset':
    case 'TooManyParts':
    case 'EncryptionTypeMismatch':
    case 'MalformedChunk':
    case 'MalformedTrailer':
    case 'WrongEncryptionKey':
    case 'KmsKeyNotFound':
    case 'KmsKeyDisabled':
    case 'InvalidConfiguration':
    case 'IdempotencyParameterMismatch':
      return status.INVALID_ARGUMENT
    case 'InvalidRange':
    case 'InvalidPartNumber':
      return status.OUT_OF_RANGE
    case 'RequestTimeout':
      return status.DEADLINE_EXCEEDED
    case 'PreconditionFailed':
    case 'NotModified':
    case 'BucketNotEmpty':
    case 'InvalidBucketState':
    case 'IsDeleteMarker':
      return status.FAILED_PRECONDITION
    case 'ConditionalRequestConflict':
      return status.ABORTED
    case 'NotImplemented':
      return status.UNIMPLEMENTED
    case 'AccessDenied':
    case 'ObjectLocked':
    case 'QuotaExceeded':
      return status.PERMISSION_DENIED
    case 'SignatureDoesNotMatch':
      return status.UNAUTHENTICATED
    case 'NoSuchBucket':
    case 'NoSuchKey':
    case 'NoSuchVersion':
    case 'NoSuchUpload':
      return status.NOT_FOUND
    case 'BucketAlreadyExists':
    case 'BucketAlreadyOwnedByYou':
      return status.ALREADY_EXISTS
    case 'SlowDown':
    case 'InsufficientStorage':
      return status.RESOURCE_EXHAUSTED
    case 'InsufficientRedundancy':
    case 'ShardsUnavailable':
    case 'SourceUnavailable':
    case 'MetadataUnavailable':
    case 'ShuttingDown':
      return status.UNAVAILABLE
    default:
      return unreachable(kind)
  }
}
