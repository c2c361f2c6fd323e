/** `anvil login`: saves an endpoint and its credentials as a profile, for the other commands and for the AWS tools. */
import { printJson, printLine } from '../output.ts'
import { answer, isConfirmed } from '../question.ts'
import { bucketList } from './answers.ts'
import { DEFAULT_PROFILE, localConnection, saveConnection, trusted, type ConnectionOptions } from './connection.ts'
import { EXIT_WRONG_USE, FileCommandError } from './outcome.ts'
import { configuredSettings, credentialsFile, requireEditable, savedSettings } from './profiles.ts'
import { S3Failure, type Connection, type S3Client } from '../../s3/client.ts'
import { inSession } from './session.ts'
import { commandLine } from '../../../shared/text/command.ts'

interface LoginOptions extends ConnectionOptions {
  browser?: boolean
  force?: boolean
  accessKey?: string
  region?: string
  json?: boolean
}

const ADDRESS = /^https?:\/\/[^/]+\/?$/

export async function login(endpoint: string | undefined, options: LoginOptions): Promise<void> {
  const { profile = DEFAULT_PROFILE, accessKey, region, json = false, tlsCa, browser = false, endpoint: s3 } = options
  let connection: (Connection & { endsMs?: number }) | null = null
  // Finds the endpoint and the credentials to save. They come from the command-line options, a sign-in in the browser,
  // the node on this host, or the user's answers to prompts.
  const wanted = async (signal: AbortSignal): Promise<Connection> => {
    if (!/^[^\s[\]]([^\r\n[\]]*[^\s[\]])?$/.test(profile)) {
      throw new FileCommandError(`"${profile}" cannot be the name of a profile`, EXIT_WRONG_USE)
    }
    requireEditable()
    if (browser) {
      if (endpoint === undefined || !ADDRESS.test(endpoint))
        throw new FileCommandError('name the address of the console, such as https://HOST:9001', EXIT_WRONG_USE)
      const made = await (
        await import('./browser-login.ts')
      ).signInWithBrowser(endpoint.replace(/\/$/, ''), trusted({ tlsCa }), signal)
      return { ...made, endpoint: s3 ?? made.endpoint }
    }
    const local = localConnection()
    if (endpoint === undefined && accessKey === undefined) {
      if (local === null)
        throw new FileCommandError(
          'no node runs on this host: name one, such as `anvil login http://HOST:9000`',
          EXIT_WRONG_USE,
        )
      return local
    }
    const address = endpoint ?? local?.endpoint
    if (address === undefined || !ADDRESS.test(address))
      throw new FileCommandError('name the address of a node, such as http://HOST:9000', EXIT_WRONG_USE)
    return {
      endpoint: address.replace(/\/$/, ''),
      region: region ?? local?.region ?? 'us-east-1',
      accessKey: accessKey ?? process.env['AWS_ACCESS_KEY_ID'] ?? (await answer('access key: ', false)),
      secretKey: process.env['AWS_SECRET_ACCESS_KEY'] ?? (await answer('secret key: ', true)),
    }
  }
  await inSession({ tlsCa, connection: async (signal) => (connection = await wanted(signal)) }, async ({ client }) => {
    await checkKeys(client)
    if (options.force !== true) await confirmReplacing(profile, connection!)
    saveConnection(profile, connection!)
    const file = credentialsFile()
    if (json) return printJson({ profile, file, endpoint: connection!.endpoint, accessKey: connection!.accessKey })
    printLine(
      `${connection!.endpoint} with the access key ${connection!.accessKey} is the profile ${profile} in ${file}`,
    )
    if (connection!.endsMs !== undefined)
      printLine(`You must sign in again after ${new Date(connection!.endsMs).toLocaleString('en-GB')}`)
    printLine(`The AWS tools read it too: ${commandLine`aws --profile ${profile} s3 ls`}`)
  })
}

/**
 * Tests the credentials by listing the buckets. AccessDenied counts as success: the credentials are valid, and only
 * lack this permission.
 */
export async function checkKeys(client: S3Client): Promise<void> {
  try {
    await bucketList(client)
  } catch (error) {
    if (!(error instanceof S3Failure && error.code === 'AccessDenied')) throw error
  }
}

/** If a profile has one of these settings, the AWS tools can get credentials from it. */
const KEY_SOURCES = ['aws_access_key_id', 'credential_process', 'role_arn', 'sso_session', 'sso_start_url']

/**
 * Asks the user before overwriting a profile that has credentials for another store. The profile may hold the only copy
 * of its secret key.
 * @throws FileCommandError if the user does not agree
 */
async function confirmReplacing(profile: string, { endpoint, accessKey }: Connection): Promise<void> {
  const present = { ...configuredSettings(profile), ...savedSettings(profile) }
  const source = KEY_SOURCES.find((name) => present[name])
  const store = present['endpoint_url']?.replace(/\/$/, '')
  if (source === undefined || present[source] === accessKey || store === endpoint) return
  // Overwrite the default profile `anvil` without asking if a script runs this command (standard input is not a
  // terminal). Scripts often log in to several nodes in turn.
  if (profile === DEFAULT_PROFILE && store !== undefined && !process.stdin.isTTY) return
  const keys = source === 'aws_access_key_id' ? `the access key ${present[source]}` : `keys from ${source}`
  const taken = `the profile ${profile} has ${keys} for ${store ?? 'AWS'}`
  if (await isConfirmed(`${taken}. Replace that?`)) return
  throw new FileCommandError(`${taken}, and stays as it is: choose another --profile, or replace it with --force`)
}
