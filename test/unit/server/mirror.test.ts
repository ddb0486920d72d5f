import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FatalError } from 'dmq-wire/base/errors'
import { type MirrorOptions, prepareMirror } from '../../../src/server/metadata/mirror.ts'

const NOTHING: MirrorOptions = {
  mirror: null,
  mirrorHistoryDays: 90,
  datasourceUrl: null,
  datasourceUsername: null,
  datasourcePassword: null,
}

async function prepared(options: Partial<MirrorOptions>) {
  const logLines: string[] = []
  const build = await prepareMirror({ ...NOTHING, ...options }, (level, event, text) =>
    logLines.push(`${level} ${event} ${text}`),
  )
  return { wanted: build !== null, logLines }
}

test('there is a mirror where one is named, by its own option or by a data source that is ours', async () => {
  assert.deepEqual(await prepared({}), { wanted: false, logLines: [] })
  assert.deepEqual(await prepared({ mirror: 'sqlite:x.db' }), { wanted: true, logLines: [] })
  assert.deepEqual(await prepared({ datasourceUrl: 'jdbc:postgresql://db/dmq' }), {
    wanted: true,
    logLines: [],
  })
  assert.deepEqual(await prepared({ mirror: 'sqlite:x.db', datasourceUrl: 'jdbc:h2:mem:x' }), {
    wanted: true,
    logLines: [],
  })
})

test('a data source of another kind is named, and starts no mirror', async () => {
  const { wanted, logLines } = await prepared({
    datasourceUrl: 'jdbc:h2:mem:x',
    datasourcePassword: 'secret',
  })
  assert.equal(wanted, false)
  assert.equal(logLines.length, 1)
  assert.match(logLines[0]!, /^warn mirror\.none spring\.datasource\.url has no effect: .*jdbc:postgresql/)
})

test('a mirror that cannot be ends the start', async () => {
  await assert.rejects(prepared({ mirror: 'mysql://db/dmq' }), FatalError)
  await assert.rejects(prepared({ datasourceUrl: 'jdbc:sqlite:' }), FatalError)
})
