/** The OpenAPI document of the API, made from its routes. https://spec.openapis.org/oas/v3.1.0 */
import type { Route, Routes } from './route.ts'

const PROBLEM = {
  type: 'object',
  required: ['code', 'message', 'requestId'],
  properties: {
    code: { type: 'string', description: 'A code for programs.' },
    message: { type: 'string', description: 'A sentence for people.' },
    requestId: { type: 'string', description: 'The id of the request, which the log of the node has as well.' },
  },
}

export function openApiDocument(routes: Routes): object {
  const paths: Record<string, Record<string, object>> = {}
  for (const [name, route] of Object.entries(routes)) {
    const [method = '', path = ''] = route.at.split(' ')
    ;(paths[path] ??= {})[method.toLowerCase()] = operationOf(name, method, path, route)
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'Anvil',
      version: '1',
      description:
        'Sign in with POST /session. Requests that change something need the header `x-anvil-console: 1`. ' +
        'S3 is at /s3 and IAM at /iam, with the same cookie. ' +
        'A session that began with the header `x-anvil-proof` needs the same header in each request.',
    },
    servers: [{ url: '/api/v1' }],
    paths,
    components: {
      schemas: { Problem: PROBLEM },
      securitySchemes: { session: { type: 'apiKey', in: 'cookie', name: 'anvil-console' } },
    },
  }
}

function operationOf(
  name: string,
  method: string,
  path: string,
  { summary, access, query, body, result, redirects }: Route,
): object {
  const inPath = [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => ({
    name,
    in: 'path',
    required: true,
    schema: { type: 'string' },
  }))
  const { properties = {}, required = [] } = (query?.document ?? {}) as {
    properties?: Record<string, object>
    required?: string[]
  }
  const inQuery = Object.entries(properties).map(([name, schema]) => ({
    name,
    in: 'query',
    required: required.includes(name),
    schema,
  }))
  const inHeader =
    method === 'GET'
      ? []
      : [{ name: 'x-anvil-console', in: 'header', required: true, schema: { type: 'string', enum: ['1'] } }]
  return {
    operationId: name,
    summary,
    description: access === 'operators' ? `For operators: their policies allow anvil:${name}.` : `For ${access}.`,
    security: access === 'anybody' ? [] : [{ session: [] }],
    parameters: [...inPath, ...inQuery, ...inHeader],
    ...(body === undefined
      ? {}
      : { requestBody: { required: true, content: { 'application/json': { schema: body.document } } } }),
    responses: {
      ...(redirects === true
        ? { 303: { description: 'Sends the browser to the next page.' } }
        : result === undefined
          ? { 204: { description: 'The operation is done.' } }
          : { 200: { description: 'OK', content: { 'application/json': { schema: result.document } } } }),
      default: {
        description: 'The request was refused, or it failed.',
        content: { 'application/json': { schema: { $ref: '#/components/schemas/Problem' } } },
      },
    },
  }
}
