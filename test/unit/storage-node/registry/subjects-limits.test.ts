import assert from 'node:assert/strict'
import { test } from 'node:test'
import { recordOf } from '../../../../src/storage-node/registry/stored.ts'
import { Subjects } from '../../../../src/storage-node/registry/subjects.ts'

/** Returns the imports of a schema that refers to one which refers to all of these texts. */
function importsOf(texts: readonly string[]) {
  const subjects = new Subjects()
  const put = (id: number, content: object) => {
    const place = { subject: `s${id}`, version: 1 }
    const value = { ...place, id, guid: `${id}`, schemaType: 'AVRO', schema: '"int"', ...content } as const
    subjects.apply(recordOf({ type: 'SCHEMA', ...place, value }))
    return { ...place, name: `n${id}` }
  }
  const references = texts.map((schema, i) => put(i + 2, { schema }))
  const direct = put(1, { references })
  return subjects.sourceOf({ schemaType: 'AVRO', schema: '"int"', references: [direct] }).imports
}

test('a schema refers to at most 1,000 others, directly or not', () => {
  assert.equal(importsOf(Array(999).fill('"int"')).length, 1_000)
  assert.throws(() => importsOf(Array(1_000).fill('"int"')), { code: 'SCHEMA_TOO_LARGE' })
})

test('all that a schema refers to has at most 4 MiB', () => {
  const padded = (length: number) => '"int"'.padEnd(length)
  const withLast = (length: number) => importsOf([...Array(3).fill(padded(2 ** 20)), padded(length)])
  const left = 2 ** 20 - '"int"'.length
  assert.equal(withLast(left).length, 5)
  assert.throws(() => withLast(left + 1), { code: 'SCHEMA_TOO_LARGE' })
})
