/**
 * Schemas of the JSON that the API takes and returns. Each schema checks a value, gives the value its type, and
 * describes it in the OpenAPI document. https://json-schema.org/draft/2020-12
 */
import { isObject } from '../../../shared/json/is-object.ts'
import { Problem } from './problem.ts'

export interface Schema<T> {
  readonly document: object
  /** Validates a value. `at` names the field, for the error message. @throws Problem InvalidRequest */
  read(value: unknown, at: string): T
}

export type TypeOf<S> = S extends Schema<infer T> ? T : never

const wrong = (at: string, must: string): Problem => new Problem(400, 'InvalidRequest', `${at} must be ${must}.`)

/** Whether Postgres can store the text: it must be valid Unicode, and must not contain NUL. */
export const isText = (value: string): boolean => value.isWellFormed() && !value.includes('\0')

interface TextOptions {
  max?: number
  pattern?: RegExp
  about?: string
  /**
   * Set this for secrets. They are only hashed or compared and never stored as text, so they may hold any character.
   * @default false
   */
  isSecret?: boolean
}

export const text = ({ max = 1000, pattern, about, isSecret = false }: TextOptions = {}): Schema<string> => ({
  document: {
    type: 'string',
    maxLength: max,
    ...(pattern === undefined ? {} : { pattern: pattern.source }),
    ...described(about),
  },
  read(value, at) {
    if (typeof value !== 'string' || value.length > max) throw wrong(at, `a text of at most ${max} characters`)
    if (!isSecret && !isText(value)) throw wrong(at, 'valid Unicode without NUL')
    if (pattern !== undefined && !pattern.test(value)) throw wrong(at, `a text of the form ${pattern.source}`)
    return value
  },
})

export const oneOf = <const T extends string>(choices: readonly T[], about?: string): Schema<T> => ({
  document: { type: 'string', enum: choices, ...described(about) },
  read: (value, at) => choices.find((choice) => choice === value) ?? fail(at, `one of ${choices.join(', ')}`),
})

/** The schema of an integer. It also accepts digits in a string, because query parameters are always strings. */
export const integer = ({
  min = 0,
  max = Number.MAX_SAFE_INTEGER,
  about,
}: { min?: number; max?: number; about?: string } = {}): Schema<number> => ({
  document: { type: 'integer', minimum: min, maximum: max, ...described(about) },
  read(value, at) {
    const number = typeof value === 'string' && /^-?\d{1,16}$/.test(value) ? Number(value) : value
    return typeof number === 'number' && Number.isSafeInteger(number) && number >= min && number <= max
      ? number
      : fail(at, `a whole number from ${min} to ${max}`)
  },
})

export const number = (about?: string): Schema<number> => ({
  document: { type: 'number', ...described(about) },
  read: (value, at) => (typeof value === 'number' && Number.isFinite(value) ? value : fail(at, 'a number')),
})

export const flag = (about?: string): Schema<boolean> => ({
  document: { type: 'boolean', ...described(about) },
  read: (value, at) => (typeof value === 'boolean' ? value : fail(at, 'true or false')),
})

export const nullable = <T>({ document, read }: Schema<T>): Schema<T | null> => ({
  document: { anyOf: [document, { type: 'null' }] },
  read: (value, at) => (value === null ? null : read(value, at)),
})

export const list = <T>(item: Schema<T>, { max = 1000 } = {}): Schema<T[]> => ({
  document: { type: 'array', items: item.document },
  read: (value, at) =>
    Array.isArray(value) && value.length <= max
      ? value.map((one, i) => item.read(one, `${at}[${i}]`))
      : fail(at, `a list of at most ${max}`),
})

/** An object with any field names. All values have the same schema. */
export const record = <T>(item: Schema<T>): Schema<Record<string, T>> => ({
  document: { type: 'object', additionalProperties: item.document },
  read: (value, at) =>
    isObject(value)
      ? Object.fromEntries(Object.entries(value).map(([name, one]) => [name, item.read(one, `${at}.${name}`)]))
      : fail(at, 'an object'),
})

interface Optional<T> extends Schema<T> {
  readonly isOptional: true
}

/** A field that may be missing. */
export const optional = <T>(schema: Schema<T>): Optional<T> => ({ ...schema, isOptional: true })

type Fields = Record<string, Schema<unknown>>
type Of<F extends Fields> = { [N in keyof F as F[N] extends Optional<unknown> ? never : N]: TypeOf<F[N]> } & {
  [N in keyof F as F[N] extends Optional<unknown> ? N : never]?: TypeOf<F[N]>
}

/** An object with these fields. Other fields are refused, unless `ignoresOthers` is set. */
export function object<F extends Fields>(fields: F, { ignoresOthers = false } = {}): Schema<Of<F>> {
  const all = Object.entries(fields)
  return {
    document: {
      type: 'object',
      required: all.filter(([, schema]) => !('isOptional' in schema)).map(([name]) => name),
      properties: Object.fromEntries(all.map(([name, { document }]) => [name, document])),
      additionalProperties: ignoresOthers,
    },
    read(value, at) {
      if (!isObject(value)) throw wrong(at, 'an object')
      const surplus = Object.keys(value).find((name) => !Object.hasOwn(fields, name))
      if (surplus !== undefined && !ignoresOthers)
        throw new Problem(400, 'InvalidRequest', `${at} has no field ${surplus.slice(0, 100)}.`)
      return Object.fromEntries(
        all.flatMap(([name, schema]) =>
          value[name] === undefined && 'isOptional' in schema ? [] : [[name, schema.read(value[name], name)]],
        ),
      ) as Of<F>
    },
  }
}

/** Reads the value with the first schema that fits. */
export const either = <A, B>(first: Schema<A>, second: Schema<B>): Schema<A | B> => ({
  document: { anyOf: [first.document, second.document] },
  read(value, at) {
    try {
      return first.read(value, at)
    } catch {
      return second.read(value, at) // the client sees the error of the second schema
    }
  },
})

const described = (description: string | undefined): object => (description === undefined ? {} : { description })

function fail(at: string, must: string): never {
  throw wrong(at, must)
}
