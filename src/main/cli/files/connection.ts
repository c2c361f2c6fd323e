/**
 * Finds the endpoint and the credentials for the file commands. Profiles are stored in the credentials file of the AWS
 * tools, so those tools can use them too. Without a profile, the commands use the node on this host, with the access
 * key that the node created at its first start.
 */
import { resolve } from 'node:path'
import { readCaFile } from '../../../shared/tls/pem-files.ts'
import { command } from '../../../shared/text/command.ts'
import { readSecretFile, secretFromFile, textOf } from '../../config/secret-file.ts'
import { firstAppFile } from '../../directory/first-app-file.ts'
import { printNotice } from '../output.ts'
import { runningNode } from '../running-node.ts'
import { EXIT_WRONG_USE, FileCommandError } from './outcome.ts'
import { credentialsFile, savedSettings, saveSettings } from './profiles.ts'
import type { Connection } from '../../s3/client.ts'

export interface ConnectionOptions {
  profile?: string
  endpoint?: string
  tlsCa?: string | undefined
}

export const DEFAULT_PROFILE = 'anvil'
const DEFAULT_REGION = 'us-east-1'

/**
 * Returns the endpoint and credentials from the first of these sources that has both:
 * 1. the profile named by --profile (if it is given, no other source is tried)
 * 2. the AWS environment variables
 * 3. the profile named by AWS_PROFILE
 * 4. the profile `anvil`
 * 5. the node that runs on this host
 */
export function connectionOf({ profile, endpoint, tlsCa }: ConnectionOptions): Connection {
  const env = process.env
  const found =
    profile === undefined
      ? (environmentConnection(endpoint) ??
        savedConnection(env['AWS_PROFILE'], endpoint) ??
        savedConnection(DEFAULT_PROFILE, endpoint) ??
        localConnection())
      : savedConnection(profile, endpoint)
  if (found === null) {
    throw new FileCommandError(
      profile === undefined
        ? 'no node runs on this host, and there are no keys for another one: `anvil login http://HOST:9000` saves them'
        : `there is no profile ${profile} with keys and an endpoint: ${command`anvil login --profile ${profile}`} makes it`,
    )
  }
  const url = endpoint ?? found.endpoint
  // `HOST:9000` is a valid URL without a host. Node would send its requests to port 80 of this machine.
  if (!URL.parse(url)?.hostname)
    throw new FileCommandError(`the endpoint is ${url}, must be a URL such as https://HOST:9000`, EXIT_WRONG_USE)
  return { ...found, endpoint: url, ca: trusted({ tlsCa }) }
}

/**
 * Reads the CA certificates from the file that --tls-ca or AWS_CA_BUNDLE names. Returns undefined if neither is set.
 */
export function trusted({ tlsCa }: Pick<ConnectionOptions, 'tlsCa'>): string | undefined {
  const file = tlsCa ?? process.env['AWS_CA_BUNDLE']
  return file ? readCaFile(file) : undefined
}

/**
 * Reads the connection from the AWS environment variables. Returns null if no endpoint is set: the keys are then meant
 * for AWS, and must not be sent to Anvil.
 */
function environmentConnection(given?: string): Connection | null {
  const env = process.env
  const endpoint = given ?? (env['AWS_ENDPOINT_URL_S3'] || env['AWS_ENDPOINT_URL'])
  const accessKey = env['AWS_ACCESS_KEY_ID']
  const secretKey = env['AWS_SECRET_ACCESS_KEY']
  if (!endpoint || !accessKey || !secretKey) return null
  return {
    endpoint,
    accessKey,
    secretKey,
    region: env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || DEFAULT_REGION,
    sessionToken: env['AWS_SESSION_TOKEN'] || undefined,
  }
}

/** Returns the endpoint of the node on this host, with the access key that the node printed at its first start. */
export function localConnection(): Connection | null {
  const node = runningNode(process.env)
  if (node === null) return null
  const { endpoint, region, stateDir, env, workingDir } = node
  const given = (variable: string): string | null => {
    const fromFile = secretFromFile(env, variable, (path) => readSecretFile(resolve(workingDir, path)))
    return fromFile !== null && 'value' in fromFile ? fromFile.value : textOf(env, variable)
  }
  const kept = firstAppFile(stateDir).read()
  const accessKey = given('ANVIL_BOOTSTRAP_ACCESS_KEY') ?? kept?.accessKey
  const secretKey = given('ANVIL_BOOTSTRAP_SECRET_KEY') ?? kept?.secretKey
  return accessKey && secretKey ? { endpoint, region, accessKey, secretKey } : null
}

function savedConnection(profile: string | undefined, given?: string): Connection | null {
  const values = profile ? savedSettings(profile) : {}
  const {
    aws_access_key_id: accessKey,
    aws_secret_access_key: secretKey,
    aws_session_token: sessionToken,
    region = DEFAULT_REGION,
  } = values
  const endpoint = given ?? values['endpoint_url']
  if (!endpoint || !accessKey || !secretKey) return null
  for (const name of ['aws_access_key_id', 'aws_secret_access_key', 'aws_session_token', 'endpoint_url', 'region']) {
    const mistake = mistakeIn(values[name] ?? '')
    // It is only a notice, because a secret may have such signs.
    if (mistake !== null) printNotice(`anvil: in ${credentialsFile()}, ${name} of the profile ${profile} ${mistake}`)
  }
  return { endpoint, region, accessKey, secretKey, sessionToken }
}

/** Like the AWS CLI, the commands take quotes and a comment after a value for a part of it. */
function mistakeIn(value: string): string | null {
  if (/\s[#;]/.test(value)) return 'has a comment, which counts as a part of the value. Put it on a line of its own'
  return /^(["']).*\1$/.test(value) ? 'has quotes, which count as a part of the value. Remove them' : null
}

export function saveConnection(profile: string, connection: Connection): void {
  const { endpoint, region, accessKey, secretKey, sessionToken } = connection
  saveSettings(profile, {
    aws_access_key_id: accessKey,
    aws_secret_access_key: secretKey,
    aws_session_token: sessionToken,
    region,
    endpoint_url: endpoint,
    // `undefined` removes these settings from the profile. If they stayed, the AWS tools would use them instead of the
    // new keys, or mix them with the new keys.
    aws_security_token: undefined,
    role_arn: undefined,
    web_identity_token_file: undefined,
  })
}
