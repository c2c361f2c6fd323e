/**
 * Which events are sent to which targets, as a JSON array. The S3 operation has checked it.
 */
import type { ConfigurationKind } from './kind.ts'

/** No event fits more than one rule. */
export interface NotificationRule {
  id: string
  /** As the client wrote it. */
  arn: string
  /** A name in ANVIL_NOTIFY_TARGETS. */
  target: string
  /** Such as `s3:ObjectCreated:Put`, or `s3:ObjectCreated:*`. */
  events: readonly string[]
  prefix?: string
  suffix?: string
}

export const notification: ConfigurationKind<readonly NotificationRule[]> = {
  // Earlier versions kept an event as often as the client had repeated it.
  parse: (document) =>
    (JSON.parse(document) as NotificationRule[]).map((rule) => ({ ...rule, events: [...new Set(rule.events)] })),
}
