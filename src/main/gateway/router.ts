/** Finds the operation for a request. The routing table is built once, from catalogue.ts and Anvil's operations. */
import { MINIO_OPERATIONS, MISSING_MINIO_REQUESTS, type OperationName, S3_OPERATIONS } from './catalogue.ts'
import { invalidArgument, notImplemented, S3Error } from '../s3/errors.ts'
import type { RequestHeaders } from './http/headers.ts'
import type { AnyOperation } from './operations/operation.ts'
import type { Address } from './request/address.ts'
import type { Query } from './request/query.ts'

interface Route {
  /** The operation, or null if Anvil does not implement this S3 operation. */
  operation: AnyOperation | null
  /** The form of the request as catalogue.ts writes it, such as `GET /bucket?acl`. */
  request: string
  /** Query parameters that the request must have besides its sub-resources. The value `*` matches any value. */
  parameters: readonly (readonly [name: string, value: string])[]
  /** A header that the request must have, or '' if the route requires none. */
  header: string
  /** The value that `header` must have, in lower case. It is undefined if any value will do. */
  headerValue: string | undefined
}

/** The routes for one HTTP method and one kind of target: the service, a bucket or an object. */
interface Routes {
  /** Gives each sub-resource (a query parameter such as `acl`) a number, starting at 1. */
  subresources: Map<string, number>
  /**
   * The routes, grouped by the sub-resources that their query must have, such as `?acl`. The function `combined`
   * encodes a set of sub-resources as one number; 0 means none. In each list, more specific routes come first.
   */
  bySubresources: Map<number, Route[]>
}

const targets: Readonly<Record<string, readonly Target[]>> = {
  '/': ['SERVICE'],
  '/bucket': ['BUCKET'],
  '/bucket/key': ['OBJECT'],
  '*': ['SERVICE', 'BUCKET', 'OBJECT'],
}
type Target = 'SERVICE' | 'BUCKET' | 'OBJECT'

export class Router {
  readonly #routes: Record<Target, Map<string, Routes>> = { SERVICE: new Map(), BUCKET: new Map(), OBJECT: new Map() }
  /** The names of all query parameters that select an operation, such as `acl`, for any method and any path. */
  readonly #subresources = new Set<string>()

  /** Builds the routing table. @throws Error if one request could match two operations */
  constructor(operations: readonly AnyOperation[], catalogue: Readonly<Record<string, string>> = S3_OPERATIONS) {
    const byName = new Map(operations.map((operation) => [operation.name, operation]))
    if (byName.size < operations.length) throw new Error('two operations have the same name')
    for (const [name, request] of Object.entries(catalogue))
      this.#add(request, byName.get(name as OperationName) ?? null, true)
    for (const [name, request] of Object.entries(MINIO_OPERATIONS))
      this.#add(request, byName.get(name as OperationName) ?? null, false)
    for (const request of MISSING_MINIO_REQUESTS) this.#add(request, null, false)
  }

  /** Finds the operation of a request. It returns errors instead of throwing, so a bad signature is reported first. */
  find(method: string, { bucket, key }: Address, query: Query, headers: RequestHeaders): AnyOperation | S3Error {
    if (bucket === '' && key !== '')
      return new S3Error('InvalidBucketName', 400, 'The specified bucket is not valid.', {
        elements: [['BucketName', '']],
      })
    const target = bucket === '' ? 'SERVICE' : key === '' ? 'BUCKET' : 'OBJECT'
    const routes = this.#routes[target].get(method)
    if (routes === undefined) return methodNotAllowed(method, target)
    let subresources = 0
    for (const entry of query.entries) {
      const name = entry[0]
      const subresource = routes.subresources.get(name)
      if (subresource !== undefined) subresources = combined(subresources, subresource)
      // This sub-resource belongs to another method or target. A read ignores it, but a write is refused. For example,
      // `PUT /bucket/key?versioning` must not overwrite the object.
      else if (this.#subresources.has(name) && !isSafe(method)) return methodNotAllowed(method, name)
    }
    for (const route of routes.bySubresources.get(subresources) ?? []) {
      if (!matches(route, query, headers)) continue
      return route.operation ?? notImplemented(route.request)
    }
    if (subresources === 0) return methodNotAllowed(method, target)
    return invalidArgument(
      'Conflicting or missing query string parameters',
      'ResourceType',
      query.entries.map(([name]) => name).join(', '),
    )
  }

  #add(request: string, operation: AnyOperation | null, mustBeDistinct: boolean): void {
    const [, method, path, query = '', header = '', headerValue] =
      /^(\w+) ([^ ?]+)(?:\?(\S+))?(?: ([^ =]+)(?:=(\S+))?)?$/.exec(request)!
    const names = query.split('&').filter((name) => name !== '')
    const subresources = names.filter((name) => !name.includes('='))
    const parameters = names.filter((name) => name.includes('=')).map((name) => name.split('=') as [string, string])
    for (const target of targets[path!]!) {
      const routes: Routes = this.#routes[target].get(method!) ?? { subresources: new Map(), bySubresources: new Map() }
      this.#routes[target].set(method!, routes)
      for (const name of subresources) {
        this.#subresources.add(name)
        if (!routes.subresources.has(name)) routes.subresources.set(name, routes.subresources.size + 1)
      }
      const key = subresources.map((name) => routes.subresources.get(name)!).reduce(combined, 0)
      const route = { operation, request, parameters, header, headerValue }
      const others = routes.bySubresources.get(key) ?? []
      if (mustBeDistinct) checkDistinct(route, others)
      // The sort is stable, so the earlier of two routes with as many requirements wins.
      routes.bySubresources.set(
        key,
        [...others, route].sort((a, b) => conditions(b).size - conditions(a).size),
      )
    }
  }
}

/** GET, HEAD and OPTIONS change nothing (RFC 9110 §9.2.1). */
const isSafe = (method: string): boolean => method === 'GET' || method === 'HEAD' || method === 'OPTIONS'

/** Encodes the numbers of two sub-resources as one map key, in any order. No S3 operation has more than two. */
const combined = (a: number, b: number): number => (a < b ? a * 1000 + b : b * 1000 + a)

/** Whether the request has the route's parameters and header. It runs for every request, so it avoids closures. */
function matches({ parameters, header, headerValue }: Route, query: Query, headers: RequestHeaders): boolean {
  for (const [name, value] of parameters) if (value === '*' ? !query.has(name) : query.get(name) !== value) return false
  if (header === '') return true
  return headerValue === undefined ? headers.has(header) : headers.get(header)?.toLowerCase() === headerValue
}

/**
 * Compares a new route with the others that have the same sub-resources.
 * @throws Error if two routes are ambiguous. Of any two routes with the same sub-resources, one must have all
 * requirements of the other, and at least one more.
 */
function checkDistinct(route: Route, routes: readonly Route[]): void {
  const own = conditions(route)
  for (const other of routes) {
    const others = conditions(other)
    if (own.size === others.size || !(own.isSubsetOf(others) || others.isSubsetOf(own)))
      throw new Error(`${other.request} and ${route.request} can be the same request`)
  }
}

const conditions = ({ parameters, header }: Route): Set<string> =>
  new Set([...parameters.map(String), ...(header === '' ? [] : [header])])

const methodNotAllowed = (method: string, resourceType: string): S3Error =>
  new S3Error('MethodNotAllowed', 405, 'The specified method is not allowed against this resource.', {
    elements: [
      ['Method', method],
      ['ResourceType', resourceType],
    ],
  })
