/** The inputs of S3's operations, from the model in the AWS SDK. */
import * as sdk from '@aws-sdk/client-s3'

export interface Inputs {
  headers: string[]
  parameters: string[]
  /** The paths of the elements without children, below the root of the document. */
  elements: string[]
}

interface Traits {
  httpHeader?: string
  httpPrefixHeaders?: string
  httpQuery?: string
  httpPayload?: number
  xmlName?: string
  xmlFlattened?: number
  xmlAttribute?: number
}

/** The SDK's schemas are arrays that begin with their kind. */
const [LIST, STRUCTURE, UNION] = [1, 3, 4]

const resolved = (schema: unknown): unknown => (typeof schema === 'function' ? resolved((schema as () => unknown)()) : schema)

/** A member is its schema, or a pair of its schema and its traits. */
function memberOf(member: unknown): [schema: unknown, traits: Traits] {
  const given = resolved(member)
  return Array.isArray(given) && given.length === 2 ? [resolved(given[0]), given[1] as Traits] : [given, {}]
}

function membersOf(schema: unknown): [name: string, schema: unknown, traits: Traits][] {
  if (!Array.isArray(schema) || (schema[0] !== STRUCTURE && schema[0] !== UNION)) return []
  return (schema[4] as string[]).map((name, i) => [name, ...memberOf((schema[5] as unknown[])[i])])
}

function pathsOf(schema: unknown): string[] {
  return membersOf(schema).filter(([, , traits]) => traits.xmlAttribute === undefined).flatMap(([name, member, traits]) => {
    let [path, inner] = [traits.xmlName ?? name, member]
    if (Array.isArray(member) && member[0] === LIST) {
      const [item, { xmlName }] = memberOf(member[4])
      inner = item
      if (traits.xmlFlattened === undefined) path += `/${xmlName}`
    }
    const below = pathsOf(inner)
    return below.length === 0 ? [path] : below.map((rest) => `${path}/${rest}`)
  })
}

/** Forms and preflights are not in the model. A form has the fields of a PutObject. */
export function inputsOf(operation: string): Inputs {
  const described = (sdk as Record<string, unknown>)[`${operation === 'PostObject' ? 'PutObject' : operation}$`] as unknown[] | undefined
  const members = membersOf(resolved(described?.[4]))
  return {
    headers: members.flatMap(([, , { httpHeader, httpPrefixHeaders }]) =>
      httpHeader?.toLowerCase() ?? (httpPrefixHeaders === undefined ? [] : `${httpPrefixHeaders}name`)),
    parameters: members.flatMap(([, , { httpQuery }]) => httpQuery ?? []),
    elements: members.flatMap(([, schema, { httpPayload }]) => (httpPayload === undefined ? [] : pathsOf(schema))),
  }
}
