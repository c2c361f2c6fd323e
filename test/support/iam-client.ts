/** A client of AWS's query protocol, signed as the AWS CLI does it: without x-amz-content-sha256. */
import { createHash, createHmac } from 'node:crypto'
import type { Credentials } from './sigv4.ts'

export interface IamCredentials extends Credentials {
  sessionToken?: string
}

/** What went wrong, by AWS's code. */
export class IamFailure extends Error {
  readonly status: number

  constructor(code: string, status: number, message: string) {
    super(message)
    this.name = code
    this.status = status
  }
}

const hmac = (key: string | Buffer, text: string): Buffer => createHmac('sha256', key).update(text).digest()
const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex')

export interface Answered {
  xml: string
  /** The text of the first element of that name. */
  text(name: string): string
  all(name: string): string[]
}

export type IamClient = (action: string, parameters?: Record<string, string>) => Promise<Answered>

const STS = /^(GetCallerIdentity|GetSessionToken|AssumeRole)/

export const iamClient =
  (endpoint: string, credentials: IamCredentials | null): IamClient =>
  async (action, parameters = {}) => {
    const body = new URLSearchParams({
      Action: action,
      Version: STS.test(action) ? '2011-06-15' : '2010-05-08',
      ...parameters,
    }).toString()
    const headers =
      credentials === null
        ? {}
        : signedHeaders(new URL(endpoint).host, body, credentials, STS.test(action) ? 'sts' : 'iam')
    const response = await fetch(endpoint, {
      method: 'POST',
      body,
      headers: { 'content-type': 'application/x-www-form-urlencoded; charset=utf-8', ...headers },
    })
    const xml = await response.text()
    const all = (name: string): string[] =>
      [...xml.matchAll(new RegExp(`<${name}>([^<]*)</${name}>`, 'g'))].map(([, text]) =>
        text!.replaceAll('&quot;', '"').replaceAll('&amp;', '&'),
      )
    const answered = { xml, all, text: (name: string): string => all(name)[0] ?? '' }
    if (!response.ok) throw new IamFailure(answered.text('Code'), response.status, answered.text('Message'))
    return answered
  }

function signedHeaders(
  host: string,
  body: string,
  { accessKeyId, secretAccessKey, sessionToken }: IamCredentials,
  service: string,
): Record<string, string> {
  const date = new Date().toISOString().replace(/[-:]|\.\d+/g, '')
  const scope = `${date.slice(0, 8)}/us-east-1/${service}/aws4_request`
  const own: Record<string, string> = {
    'x-amz-date': date,
    ...(sessionToken === undefined ? {} : { 'x-amz-security-token': sessionToken }),
  }
  const signed = Object.entries({ host, ...own })
  const names = signed.map(([name]) => name).join(';')
  const canonical = [
    'POST',
    '/',
    '',
    ...signed.map(([name, value]) => `${name}:${value}`),
    '',
    names,
    sha256(body),
  ].join('\n')
  const key = scope.split('/').reduce<string | Buffer>(hmac, `AWS4${secretAccessKey}`)
  const signature = hmac(key, ['AWS4-HMAC-SHA256', date, scope, sha256(canonical)].join('\n')).toString('hex')
  return {
    ...own,
    authorization: `AWS4-HMAC-SHA256 Credential=${accessKeyId}/${scope}, SignedHeaders=${names}, Signature=${signature}`,
  }
}

/** The keys in an answer of CreateAccessKey or of STS. */
export function credentialsOf({ text }: Pick<Answered, 'text'>): IamCredentials {
  const key = { accessKeyId: text('AccessKeyId'), secretAccessKey: text('SecretAccessKey') }
  return text('SessionToken') === '' ? key : { ...key, sessionToken: text('SessionToken') }
}
