/**
 * Checks the XML body of a request against AWS's API model before an operation reads it. An operation ignores content
 * that it does not expect. So without this check, `<Filter>logs/</Filter>` would be read as an empty filter, which
 * matches every object.
 * The schema says only which elements are allowed where, and how often. The operation checks required elements and
 * values.
 */
import { malformedXml, notImplemented, type S3Error } from '../errors.ts'
import { S3_DOCUMENTS } from './generated/s3-documents.ts'
import { parseLargeXml, type XmlElement } from './reader.ts'

/** The allowed content of an element. A child whose shape is in an array, such as `['text']`, may be repeated. */
export type Shape = 'text' | 'boolean' | Children
export interface Children {
  readonly [name: string]: Shape | readonly [Shape]
}

const DOCUMENTS = {
  ...S3_DOCUMENTS,
  // This document is written by hand, because it belongs to the S3 Control API and is not in S3's model.
  TagResourceRequest: { Tags: S3_DOCUMENTS.Tagging.TagSet },
} satisfies Children

/** The name of a document's root element. */
export type DocumentName = keyof typeof DOCUMENTS

/**
 * XML elements that are not in AWS's model, but that some clients send. Most are extensions of MinIO. The key is
 * `parent/element`. Elements marked `always` are ignored. Elements marked `if off` switch on something that Anvil
 * lacks. They are ignored if they are turned off (`isOff`), and otherwise the request is refused.
 */
const IGNORED = new Map<string, 'always' | 'if off'>([
  ['VersioningConfiguration/ExcludedPrefixes', 'if off'],
  ['VersioningConfiguration/ExcludeFolders', 'if off'],
  ['VersioningConfiguration/PurgeOnDelete', 'if off'],
  ['VersioningConfiguration/MFADelete', 'if off'],
  ['Rule/Compression', 'always'],
  ['Rule/NoncurrentVersionCompression', 'always'],
  ['Rule/AllVersionsExpiration', 'if off'],
  ['Rule/DelMarkerExpiration', 'if off'],
  ['Rule/DeleteReplication', 'if off'],
  ['Expiration/ExpiredObjectAllVersions', 'if off'],
  // Some clients copy these elements from the answers of ListParts or GetObjectAcl into their requests.
  ['Part/LastModified', 'always'],
  ['Part/Size', 'always'],
  ['Grantee/Type', 'always'],
])

/** Parses the XML body of a request, and checks it against its schema. @throws S3Error MalformedXML, NotImplemented */
export const parseDocument = async (bytes: Uint8Array, name: DocumentName): Promise<XmlElement> =>
  checkedDocument(await parseLargeXml(bytes), name)

/**
 * Checks a parsed document against its schema, and removes the elements in `IGNORED`.
 * @throws S3Error MalformedXML, NotImplemented
 */
export function checkedDocument(root: XmlElement, name: DocumentName): XmlElement {
  if (root.name !== name) throw malformedXml(`the document must be a ${name}, not a ${shortened(root.name)}`)
  check([root], DOCUMENTS[name])
  return root
}

/** Checks the last element of `path` against its shape. `path` lists the elements from the root down to that one. */
function check(path: XmlElement[], shape: Shape): void {
  const element = path.at(-1)!
  const { attribute } = element
  // Attributes are refused, except `type` on a Grantee: some clients write `xsi:type` without its prefix.
  if (attribute !== undefined && !(element.name === 'Grantee' && attribute === 'type')) {
    throw misplaced(path, `the attribute ${shortened(attribute)}`, shape)
  }
  if (typeof shape !== 'string') return checkChildren(path, shape)
  const [first] = element.children
  if (first !== undefined) throw misplaced(path, `the element ${shortened(first.name)}`, shape)
  if (shape === 'boolean' && !/^(true|false|)$/i.test(element.text.trim())) {
    throw malformedXml(`${placeOf(path)} must be true or false`)
  }
}

function checkChildren(path: XmlElement[], shape: Children): void {
  const element = path.at(-1)!
  if (element.text.trim() !== '') throw misplaced(path, 'text', shape)
  const seen = new Set<string>()
  element.children = element.children.filter((child) => {
    if (!Object.hasOwn(shape, child.name)) {
      checkIgnored(path, child, shape)
      return false
    }
    const allowed = shape[child.name]!
    if (!isList(allowed) && seen.has(child.name)) {
      throw malformedXml(`${placeOf(path)} has ${child.name} more than once`)
    }
    seen.add(child.name)
    check([...path, child], isList(allowed) ? allowed[0] : allowed)
    return true
  })
}

export const isList = (child: Children[string]): child is readonly [Shape] => Array.isArray(child)

function checkIgnored(path: XmlElement[], child: XmlElement, shape: Children): void {
  const when = IGNORED.get(`${path.at(-1)!.name}/${child.name}`)
  if (when === undefined) throw misplaced(path, `the element ${shortened(child.name)}`, shape)
  if (when === 'if off' && !isOff(child)) throw notImplemented(child.name)
}

const isOff = ({ text, children }: XmlElement): boolean =>
  /^(false|disabled|0|)$/i.test(text.trim()) && children.every(isOff)

function misplaced(path: XmlElement[], what: string, shape: Shape): S3Error {
  const allowed = typeof shape === 'string' ? 'text' : Object.keys(shape).join(', ') || 'nothing'
  return malformedXml(`${placeOf(path)} cannot have ${what}. It can have: ${allowed}`)
}

/** Describes the position of an element in XPath form, such as `LifecycleConfiguration/Rule[2]/Filter`. */
function placeOf(path: XmlElement[]): string {
  return path
    .map((element, depth) => {
      const same = path[depth - 1]?.children.filter(({ name }) => name === element.name) ?? []
      return same.length > 1 ? `${element.name}[${same.indexOf(element) + 1}]` : element.name
    })
    .join('/')
}

/** Truncates a name for an error message, because a client can send a name as long as the whole document. */
const shortened = (name: string): string => name.slice(0, 64)
