/** The lines that set up a client with a new key. */
import { shellWord } from '../../../shared/text/command.ts'

export interface Connection {
  userName: string
  id: string
  secret: string
  endpoint: string
  region: string
}

export type Client = 'aws' | 'rclone' | 'env'

/** The name of the AWS CLI's profile and of rclone's remote. Both tools refuse some characters of user names. */
export const profileOf = (userName: string): string => `anvil-${userName.replace(/[^\w-]/g, '-')}`

export function linesFor(client: Client, { userName, id, secret, endpoint, region }: Connection): string {
  const profile = profileOf(userName)
  switch (client) {
    case 'aws':
      return Object.entries({ aws_access_key_id: id, aws_secret_access_key: secret, endpoint_url: endpoint, region })
        .map(([name, value]) => {
          // Without `--`, the AWS CLI takes a value that begins with a hyphen for an option.
          const guard = value.startsWith('-') ? '-- ' : ''
          return `aws configure set --profile ${profile} ${guard}${name} ${shellWord(value)}\n`
        })
        .join('')
    case 'rclone':
      // Without no_check_bucket, rclone tries to create the bucket before an upload, which most users may not do.
      return `${[
        `rclone config create ${profile} s3 provider=Other no_check_bucket=true`,
        ...assignments({ access_key_id: id, secret_access_key: secret, endpoint, region }),
      ].join(' \\\n  ')}\n`
    case 'env':
      return `${assignments({
        AWS_ACCESS_KEY_ID: id,
        AWS_SECRET_ACCESS_KEY: secret,
        AWS_ENDPOINT_URL: endpoint,
        AWS_REGION: region,
        AWS_DEFAULT_REGION: region,
      }).join('\n')}\n`
  }
}

const assignments = (values: Record<string, string>): string[] =>
  Object.entries(values).map(([name, value]) => `${name}=${shellWord(value)}`)
