/** The inputs of IAM's and STS's operations, from the models in AWS's SDK. */
import * as iam from '@aws-sdk/client-iam'
import * as sts from '@aws-sdk/client-sts'

export interface ModelParameter {
  /** `UserName`, or the field of the members of a list: `Tags.Key`. */
  name: string
  /** As the first value is sent: `Tags.member.1.Key`. */
  sentAs: string
  isRequired: boolean
}

/** The SDK writes a schema as a number (a simple type, or a list of them), or as an array that begins with its kind. */
type Schema = number | unknown[] | (() => Schema)
const [LIST, STRUCTURE] = [1, 3]
const LIST_OF_SIMPLE_TYPE = 64

const resolved = (schema: Schema): number | unknown[] => (typeof schema === 'function' ? resolved(schema()) : schema)

export const isOfSts = (operation: string): boolean => `${operation}$` in sts

/** @throws Error if AWS has no such operation */
export function parametersOf(operation: string): ModelParameter[] {
  const model = ({ ...iam, ...sts } as Record<string, unknown>)[`${operation}$`]
  if (!Array.isArray(model)) throw new Error(`AWS has no operation ${operation}`)
  return leavesOf(model[4] as Schema, { name: '', sentAs: '', isRequired: true })
}

function leavesOf(given: Schema, at: ModelParameter): ModelParameter[] {
  const schema = resolved(given)
  const member = { ...at, sentAs: `${at.sentAs}.member.1` }
  if (typeof schema === 'number') return [schema & LIST_OF_SIMPLE_TYPE ? member : at]
  // A member with traits.
  if (schema.length === 2) return leavesOf(schema[0] as Schema, at)
  if (schema[0] === LIST) return leavesOf(schema[4] as Schema, member)
  if (schema[0] !== STRUCTURE && !Array.isArray(schema[4])) return [at]
  const [names, schemas, required = 0] = schema.slice(4) as [string[], Schema[], number?]
  const join = (front: string, name: string): string => (front === '' ? name : `${front}.${name}`)
  return names.flatMap((name, i) =>
    leavesOf(schemas[i]!, {
      name: join(at.name, name),
      sentAs: join(at.sentAs, name),
      isRequired: at.isRequired && i < required,
    }),
  )
}
