/**
 * The cookies of the console: who is signed in, and that somebody has signed in with this browser before.
 * Every page of the same host can set cookies with these names, so a request may have several of each.
 */
import type { RequestHead } from '../gateway/http/exchange.ts'
import type { RequestHeaders } from '../gateway/http/headers.ts'

const SESSION = 'anvil-console'
const BROWSER = 'anvil-browser'
const JOURNEY = 'anvil-openid'
/** No sealed value is shorter. Without this limit, one request could make the node try to open a thousand cookies. */
const MIN_SEALED_CHARS = 100

export const sessionCookies = (headers: RequestHeaders): string[] => valuesOf(headers, SESSION)
export const browserCookies = (headers: RequestHeaders): string[] => valuesOf(headers, BROWSER)

/** @param seconds how long it lasts; 0 removes it */
export const setSession = (head: RequestHead, value: string, seconds: number): [string, string] =>
  set(head, `${SESSION}=${value}`, '/', seconds)
export const setBrowser = (head: RequestHead, value: string): [string, string] =>
  set(head, `${BROWSER}=${value}`, '/api/v1/session', 365 * 86_400)

/**
 * This cookie is `Lax`, because browsers do not send `Strict` cookies when a person comes back from a page of the
 * provider.
 */
export const journeyCookies = (headers: RequestHeaders): string[] => valuesOf(headers, JOURNEY)
export const setJourney = (head: RequestHead, value: string, seconds: number): [string, string] =>
  set(head, `${JOURNEY}=${value}`, '/api/v1/session/openid', seconds, 'Lax')

function valuesOf(headers: RequestHeaders, name: string): string[] {
  const pairs = headers
    .all('cookie')
    .flatMap((line) => line.split(';'))
    .map((pair) => pair.trim())
  const values = pairs.filter((pair) => pair.startsWith(`${name}=`)).map((pair) => pair.slice(name.length + 1))
  return [...new Set(values)].filter((value) => value.length >= MIN_SEALED_CHARS)
}

const set = (head: RequestHead, pair: string, path: string, seconds: number, sameSite = 'Strict'): [string, string] => [
  'Set-Cookie',
  `${pair}; Path=${path}; Max-Age=${seconds}; HttpOnly; SameSite=${sameSite}${isSecure(head) ? '; Secure' : ''}`,
]

/**
 * Whether the browser uses TLS, perhaps with a proxy that ends TLS. The header is safe to trust here: no other page can
 * make a browser send it.
 */
export const isSecure = ({ secure, headers }: RequestHead): boolean =>
  secure || headers.get('x-forwarded-proto') === 'https'
