import assert from 'node:assert/strict'
import { S3Error } from '../../../src/main/s3/errors.ts'
import { parseXml, type XmlElement } from '../../../src/main/s3/xml/reader.ts'
import { element, parent } from '../../../src/main/s3/xml/writer.ts'
import { refused } from '../refused.ts'
import type { FuzzTarget } from '../target.ts'

const written = ({ name, text, children }: XmlElement): string =>
  parent(name, element('text', text).slice('<text>'.length, -'</text>'.length) + children.map(written).join(''))

const withoutAttributes = ({ name, text, children }: XmlElement): XmlElement => ({
  name,
  text,
  children: children.map(withoutAttributes),
})

export default {
  seeds: [
    '<?xml version="1.0" encoding="UTF-8"?>\n<Delete xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Quiet>true</Quiet><Object><Key>a&amp;b&#x0d;</Key></Object></Delete>',
    '<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"0123"</ETag></Part><!-- - --></CompleteMultipartUpload>',
    '<a:b xmlns:a=\'x\' c = "d"><![CDATA[<&]]>\u00fc<c/></a:b >',
  ],
  tokens: [
    '<!--',
    '-->',
    '<![CDATA[',
    ']]>',
    '<?xml ',
    '?>',
    '&lt;',
    '&#10;',
    '&#x10ffff;',
    '&#xd800;',
    '</',
    '/>',
    '<!DOCTYPE',
    ' a="b"',
    '<a>',
    '</a>',
    ']]',
    '\r\n',
    '\ufeff',
  ],
  check(input) {
    const root = refused(S3Error, () => parseXml(input))
    if (root !== undefined) assert.deepEqual(parseXml(Buffer.from(written(root))), withoutAttributes(root))
  },
} satisfies FuzzTarget
