// A node of this release and one of the last release never share a data directory.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { Cluster } from '../harness/cluster.ts'
import { installed } from '../harness/old-release.ts'
import { main } from '../harness/program.ts'
import { LAST_RELEASE } from './releases.ts'

describe('the lock, beside the last release', () => {
  const { program, skip } = installed(LAST_RELEASE)

  for (const [who, first, second] of [
    ['the older node keeps this one out', program, main],
    ['this node keeps the older one out', main, program],
  ] as const)
    test(who, { skip }, async () => {
      await using cluster = await Cluster.prepare({ metadata: 1, storage: 0 })
      await cluster.startAll(first)
      // It has the same folder and another port, so that only the lock can stop it.
      await using twin = await Cluster.prepare({ metadata: 1, storage: 0, home: cluster.home })
      const [holder, intruder] = [cluster.metadata[0]!, twin.metadata[0]!]

      intruder.start(second)
      assert.notEqual(await intruder.ended(), 0)
      assert.match(intruder.output, new RegExp(`the folder is in use by process ${holder.pid}\\b`))
      await cluster.ready()
      await holder.end('SIGKILL')
    })

  test('this node starts after a crash of the older one, whose pid is taken', { skip }, async () => {
    await using cluster = await Cluster.prepare({ metadata: 1, storage: 0 })
    await cluster.startAll(program)
    const node = cluster.metadata[0]!
    await node.end('SIGKILL')
    const lock = join(node.folder, 'lock')
    const left = { ...JSON.parse(readFileSync(lock, 'utf8')), pid: process.pid }
    // The pid is all that macOS and Windows tell.
    const told = { bootId: 'unknown', startedAt: 'unknown' }
    writeFileSync(lock, JSON.stringify({ ...left, ...told }))

    await cluster.startAll()
    assert.equal(JSON.parse(readFileSync(lock, 'utf8')).pid, node.pid)
  })
})
