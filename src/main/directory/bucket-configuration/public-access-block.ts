/** What a bucket's policy must not allow to everybody, as a JSON object of the four flags. */
import { invalidConfiguration, type ConfigurationKind } from './kind.ts'

const FLAGS = ['blockPublicAcls', 'ignorePublicAcls', 'blockPublicPolicy', 'restrictPublicBuckets'] as const

/**
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/access-control-block-public-access.html#access-control-block-public-access-options
 */
export type PublicAccessBlock = Readonly<Record<(typeof FLAGS)[number], boolean>>

export const publicAccessBlock: ConfigurationKind<PublicAccessBlock> = {
  parse(document) {
    const flags = JSON.parse(document) as PublicAccessBlock
    if (!FLAGS.every((name) => typeof flags[name] === 'boolean'))
      throw invalidConfiguration('MalformedXML', `Each of ${FLAGS.join(', ')} must be true or false`)
    return flags
  },
}
