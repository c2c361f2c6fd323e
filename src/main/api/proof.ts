/**
 * Binds the session of a browser to the console's origin. A cookie cannot do that, because cookies ignore ports:
 * every server on the console's host is sent them, and every page on the S3 port can set them.
 *
 * So the browser app keeps a random text, the proof, in its local storage, which only its own origin can read. It sends
 * the proof with each request, and a cookie counts only with the proof that it was made for. Images and downloads
 * cannot send a header. Their addresses have a ticket instead, which allows only to read objects.
 *
 * The ticket is a hash of the proof, and the binding in the cookie is a hash of the ticket.
 *
 * A script signs in without a proof, and its cookie needs none. Such a cookie never counts for a request with a proof.
 */
import { hash } from 'node:crypto'
import type { Directory, Session } from '../directory/contract.ts'
import { sessionOfCookie } from '../directory/sessions.ts'
import type { RequestHead } from '../gateway/http/exchange.ts'
import { Problem } from './routes/problem.ts'
import { sessionCookies } from './cookie.ts'

export const PROOF_HEADER = 'x-anvil-proof'
export const PROOF_FORM = /^[\w-]{32,128}$/

export const ticketOf = (proof: string): string => hash('sha256', `ticket ${proof}`, 'base64url')
const bindingOfTicket = (ticket: string): string => hash('sha256', `binding ${ticket}`, 'base64url')
export const bindingOf = (proof: string): string => bindingOfTicket(ticketOf(proof))

/** null for the request of a script. @throws Problem InvalidRequest */
export function proofOf({ headers }: RequestHead): string | null {
  const proof = headers.get(PROOF_HEADER)
  if (proof === undefined || PROOF_FORM.test(proof)) return proof ?? null
  throw new Problem(400, 'InvalidRequest', `${PROOF_HEADER} must have the form ${PROOF_FORM.source}.`)
}

/** The address of one object, as the browser app writes it. */
const OBJECT_PATH = /^\/s3\/[a-z0-9][a-z0-9.-]*\/./
const TICKET_QUERY = /^(?:(versionId=[^&]*)&)?x-anvil-ticket=([\w-]+)$/

/** The ticket of a request that only reads an object, and the query without the ticket. null for all other requests. */
export function linkOf({ method, rawPath, rawQuery }: RequestHead): { ticket: string; rawQuery: string } | null {
  const [, rest = '', ticket] = TICKET_QUERY.exec(rawQuery) ?? []
  const reads = (method === 'GET' || method === 'HEAD') && OBJECT_PATH.test(rawPath)
  return reads && ticket !== undefined ? { ticket, rawQuery: rest } : null
}

/**
 * The session of a request, or null. Other pages may have planted cookies of the same name, so all are looked at.
 * @throws Problem InvalidRequest, AnvilError MetadataUnavailable
 */
export async function sessionOf(directory: Pick<Directory, 'session'>, head: RequestHead): Promise<Session | null> {
  const proof = proofOf(head)
  const ticket = proof === null ? linkOf(head)?.ticket : ticketOf(proof)
  const binding = ticket === undefined ? undefined : bindingOfTicket(ticket)
  const found: Session[] = []
  for (const cookie of sessionCookies(head.headers)) {
    const session = await sessionOfCookie(directory, cookie, Date.now())
    if (session !== null && session.binding === binding) found.push(session)
  }
  return found.length === 1 ? found[0]! : null
}
