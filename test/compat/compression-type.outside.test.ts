import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { describe, test } from 'node:test'
import { promisify } from 'node:util'
import { startCluster } from '../../src/testing/index.ts'
import { CLIENTS } from '../harness/foreign-client.ts'
import { unlessInstalled } from '../harness/installed.ts'

const KCAT = CLIENTS.find(({ name }) => name === 'kcat')!

describe('compression.type of a topic', unlessInstalled(KCAT), () => {
  test('librdkafka reads what the leader has compressed, with each codec', async t => {
    const cluster = await startCluster()
    t.after(() => cluster.stop())
    // More than one block of snappy and of lz4.
    const lines = Array.from({ length: 2_000 }, (_, i) => `${`${i} `.repeat(30)}\n`).join('')
    const kcat = (topic: string, mode: string, input: string) => {
      const running = promisify(execFile)('kcat', [
        mode,
        '-e',
        '-b',
        cluster.brokers.join(),
        '-t',
        topic,
        '-d',
        'fetch',
      ])
      running.child.stdin!.end(input)
      return running
    }
    for (const codec of ['gzip', 'snappy', 'lz4', 'zstd']) {
      await cluster.createTopic(codec, { config: { 'compression.type': codec } })
      const { stdout, stderr } = await kcat(codec, '-P', lines).then(() => kcat(codec, '-C', ''))
      assert.equal(stdout, lines, codec)
      assert.match(stderr, new RegExp(`Enqueue .* ${codec}\\)`))
    }
  })
})
