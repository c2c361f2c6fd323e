/** Checks what a server answers. The address may be that of the console, of a proxy or of any web server. */
import { parseHttpDate, parseIsoDate } from '../../../shared/dates.ts'
import type { S3Client, S3Request } from '../../s3/client.ts'
import { FileCommandError, notS3 } from './outcome.ts'

/** A date in a listing or a header. @throws FileCommandError */
export function answeredDate(text = ''): Date {
  const ms = parseIsoDate(text) ?? parseHttpDate(text)
  if (ms === null) throw new FileCommandError(`the server has sent "${text}" instead of a date`)
  return new Date(ms)
}

/** The answer to a request that lists something. @throws FileCommandError if it is not S3's document `root` */
export async function listed(client: S3Client, request: S3Request, root: string): Promise<string> {
  const { text } = await client.text(request)
  if (!text.includes(`<${root}`) || !text.includes(`</${root}>`)) throw notS3(client.connection.endpoint)
  return text
}

export const bucketList = (client: S3Client): Promise<string> =>
  listed(client, { method: 'GET' }, 'ListAllMyBucketsResult')
