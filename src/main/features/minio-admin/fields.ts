/** Reads the fields of a JSON body. As in MinIO's clients, null and an empty text mean that a field is not set. */
import { placeOfJsonError } from '../../../shared/json/error-place.ts'
import { isObject } from '../../../shared/json/is-object.ts'
import { decodeText } from '../../../shared/text-file.ts'
import { S3Error } from '../../s3/errors.ts'

export const invalid = (message: string): S3Error => new S3Error('XMinioAdminInvalidArgument', 400, message)

/** Each method throws an S3Error if its field has another type. */
export class Fields {
  readonly all: Readonly<Record<string, unknown>>

  private constructor(all: Record<string, unknown>) {
    this.all = all
  }

  /** Accepts UTF-8, and UTF-16 as PowerShell saves it. A byte order mark is dropped. */
  static parse(body: Buffer): Fields {
    let value: unknown
    let text = ''
    try {
      text = decodeText(body)
      value = JSON.parse(text)
    } catch {
      // The parser's message is left out, because it quotes the body, which may have a secret.
      throw invalid(`The body is not valid JSON${placeOfJsonError(text)}.`)
    }
    if (!isObject(value)) throw invalid('The body must be a JSON object.')
    return new Fields(value)
  }

  text(name: string): string | undefined {
    return this.#read(name, 'a text', (value) => typeof value === 'string')
  }

  texts(name: string): string[] {
    const isTexts = (value: unknown): value is string[] =>
      Array.isArray(value) && value.every((one) => typeof one === 'string')
    return this.#read(name, 'a list of texts', isTexts) ?? []
  }

  flag(name: string): boolean {
    return this.#read(name, 'true or false', (value) => typeof value === 'boolean') ?? false
  }

  count(name: string): number {
    const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0
    return this.#read(name, 'a whole number from 0 to 2^53 - 1', isCount) ?? 0
  }

  object(name: string): Record<string, unknown> | undefined {
    return this.#read(name, 'an object', isObject)
  }

  #read<T>(name: string, type: string, hasType: (value: unknown) => value is T): T | undefined {
    const value = this.all[name] ?? ''
    if (value === '') return undefined
    if (!hasType(value)) throw invalid(`${name} must be ${type}.`)
    return value
  }
}
