import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Matcher } from '../../../../src/storage-node/registry/matcher.ts'
import { recordOf } from '../../../../src/storage-node/registry/stored.ts'
import { Subjects } from '../../../../src/storage-node/registry/subjects.ts'

test('a schema that is deleted permanently leaves nothing in the index', async () => {
  const subjects = new Subjects()
  const both = { plain: 'int', normalized: 'int' }
  const formats: any = {
    call: async (name: string, given: unknown[]) =>
      name === 'identities' ? given.map(() => both) : { text: both, identity: both },
  }
  const matcher = new Matcher(subjects, formats)
  const content = { schemaType: 'AVRO', schema: '"int"' } as const
  const put = (subject: string, id: number | null) => {
    const value = id === null ? null : { ...content, subject, version: 1, id, guid: `${id}` }
    subjects.apply(recordOf({ type: 'SCHEMA', subject, version: 1, value }))
  }
  const found = async () => (await matcher.anywhere(await matcher.candidate('c', content, false)))?.id

  put('a', 1)
  put('b', 1)
  assert.equal(await found(), 1)
  put('never looked for', 2)
  put('never looked for', null)
  put('a', null)
  assert.equal(await found(), 1)
  put('b', null)
  assert.deepEqual([matcher.size, await found()], [0, undefined])
})
