import assert from 'node:assert/strict'
import { test } from 'node:test'
import { placeOfJsonError } from './error-place.ts'

test('the place of a mistake is named, and none of the text', () => {
  const places = {
    '{\r\n  "a": [1,\r\n  ]\r\n}': ' (line 3, column 3: remove the comma before it)',
    '{"a": "secret",}': ' (line 1, column 16: remove the comma before it)',
    '{"a": true, "b": secret}': ' (line 1, column 18)',
    '{"a": "\\u00e4"\n"b": 1}': ' (line 2, column 1)',
    '{"a": 1': ' (line 1, column 8)',
    '': '',
  }
  for (const [text, place] of Object.entries(places)) assert.equal(placeOfJsonError(text), place, text)
})
