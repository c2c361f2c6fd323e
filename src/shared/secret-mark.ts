/** Tells the secrets of an access key apart. A session keeps the mark of the secret that it came from. */
import { hash } from 'node:crypto'

export const markOfSecret = (secret: string): string => hash('sha256', `mark ${secret}`, 'base64url').slice(0, 12)
