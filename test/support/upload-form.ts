/**
 * Upload forms as a web site makes them for its users.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-HTTPPOSTConstructPolicy.html
 */
import { type Credentials, formatDate, hmac, signingKey } from './sigv4.ts'

export interface FormOptions {
  credentials: Credentials
  bucket: string
  /** @default one that asks for exactly these fields */
  conditions?: unknown[]
  /** @default in a minute */
  expiration?: Date
  /** @default 'us-east-1' */
  region?: string
}

/** The fields with a signed policy. The file comes after them. */
export function signedFields(
  fields: Record<string, string>,
  { credentials, bucket, conditions, expiration = new Date(Date.now() + 60_000), region = 'us-east-1' }: FormOptions,
): Record<string, string> {
  const amzDate = formatDate(new Date())
  const date = amzDate.slice(0, 8)
  const signer = {
    'x-amz-algorithm': 'AWS4-HMAC-SHA256',
    'x-amz-credential': `${credentials.accessKeyId}/${date}/${region}/s3/aws4_request`,
    'x-amz-date': amzDate,
  }
  const exact = Object.entries({ bucket, ...signer, ...(conditions === undefined ? fields : {}) }).map(
    ([name, value]) => ({ [name]: value }),
  )
  const policy = Buffer.from(
    JSON.stringify({ expiration: expiration.toISOString(), conditions: [...exact, ...(conditions ?? [])] }),
  ).toString('base64')
  return {
    ...fields,
    ...signer,
    policy,
    'x-amz-signature': hmac(signingKey(credentials, date, region), policy).toString('hex'),
  }
}

export function formOf(fields: Record<string, string>, file: Blob | string, fileName = 'file.txt'): FormData {
  const form = new FormData()
  for (const [name, value] of Object.entries(fields)) form.append(name, value)
  form.append('file', new Blob([file]), fileName)
  return form
}
