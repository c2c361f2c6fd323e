/** A bucket as a website, as a JSON object. The S3 operation has checked it. */
import type { ConfigurationKind } from './kind.ts'

/** Where a request is sent. What is absent stays as it was. */
export interface WebsiteRedirect {
  protocol?: 'http' | 'https'
  host?: string
  status?: number
  /** At most one of these two. */
  prefix?: string
  key?: string
}

/**
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_RoutingRule.html. Without conditions, a rule is for every
 * request.
 */
export interface RoutingRule {
  ifPrefix?: string
  /** The status that the request would be answered with. */
  ifStatus?: number
  redirect: WebsiteRedirect
}

export type Website =
  | { redirectAll: { host: string; protocol?: 'http' | 'https' } }
  /** `index` stands for a path that ends in a slash. */
  | { redirectAll?: undefined; index: string; error?: string; rules: readonly RoutingRule[] }

export const website: ConfigurationKind<Website> = {
  parse: (document) => JSON.parse(document) as Website,
}
