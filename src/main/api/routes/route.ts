/** Defines an operation of the API: its input, its answer, and who may call it. */
import type { IamCaller, Session } from '../../directory/contract.ts'
import type { RequestHead } from '../../gateway/http/exchange.ts'
import type { ApiComponents } from './index.ts'
import type { Schema } from './schema.ts'

export type Access = 'anybody' | 'people who are signed in' | 'operators'

export interface SignedIn extends Session {
  tenant: string
  permissions: IamCaller
  /** Whether the person may do this operation, which is only for operators. */
  operates(name: string): boolean
}

export interface ApiCall<Query, Body> extends ApiComponents {
  head: RequestHead
  /** Address of the client behind trusted proxies. */
  clientAddress: string
  /** The values of the parts in braces, such as `node` for `/nodes/{node}`. */
  path: Readonly<Record<string, string>>
  query: Query
  body: Body
  /** Is null if nobody is signed in. That is possible only if `access` is `anybody`. */
  signedIn: SignedIn | null
  /** The permissions of a person without an account. Such a person may take on a role that trusts a token. */
  stranger: IamCaller
  /** Headers to add to the answer. */
  headers: [string, string][]
}

export interface Route<Query = unknown, Body = unknown, Result = unknown> {
  /** Method and path, such as `DELETE /nodes/{node}`. */
  at: string
  summary: string
  access: Access
  query?: Schema<Query>
  body?: Schema<Body>
  /** `run` returns the address that the browser goes to next. */
  redirects?: true
  /** If this is missing, the answer is 204 without a body. */
  result?: Schema<Result>
  run(call: ApiCall<Query, Body>): Promise<Result> | Result
}

/** Gives `run` the types of the schemas. */
export const route = <Query = undefined, Body = undefined, Result = void>(
  definition: Route<Query, Body, Result>,
): Route => definition

/** Routes by name. Policies use the same names, for example `anvil:GetStatus`. */
export type Routes = Readonly<Record<string, Route>>
