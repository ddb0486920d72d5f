import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import * as here from '../../packages/dmq-queue/src/index.ts'
import { chosenVerdict } from '../../packages/dmq-queue/src/verdicts.ts'
import { bundleQueue } from '../../scripts/bundle-libraries.ts'

test('dmq/queue: its bundle has no dependency and nothing of the server, and another copy knows its errors', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-queue-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const sources = await bundleQueue([folder])
  assert.deepEqual(
    sources.filter(source => !/^(packages\/dmq-(queue|wire)\/src\/|lean-routes:)/.test(source)),
    [],
  )
  const file = join(folder, 'index.cjs')
  assert.doesNotMatch(readFileSync(join(folder, 'internal.cjs'), 'utf8'), /require\("(?!node:)/)

  const { Reject, ...others } = createRequire(import.meta.url)(file)
  assert.deepEqual(Object.keys(others), ['QueueError', 'Retry', 'WaitFor', 'connect'])
  assert.deepEqual(chosenVerdict(new Reject('no address')), { type: 'reject', reason: 'no address' })

  assert.ok(new Reject('a') instanceof here.Reject && new here.Reject('a') instanceof Reject)
  assert.ok(new others.Retry('a') instanceof here.Retry)
  assert.ok(new others.QueueError('CLOSED', 'a') instanceof here.QueueError)
  class Bounce extends here.Reject {}
  assert.ok(new Bounce('a') instanceof Reject && new Bounce('a') instanceof Bounce)
  assert.ok(!(new Reject('a') instanceof Bounce) && !(new Reject('a') instanceof here.Retry))
  assert.ok(!((null as unknown) instanceof here.QueueError))
})
