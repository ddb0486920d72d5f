import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Cluster } from '../harness/cluster.ts'
import { ask } from '../harness/http.ts'
import { asRoot, bytesLeftIn, mountSmallDisk } from '../harness/small-disk.ts'
import { until } from '../harness/until.ts'

const MIB = 1024 * 1024
test(
  'a disk that fills up refuses writes before it is full, reads go on, and with room it takes them again',
  asRoot,
  async t => {
    const args = ['--min-free-bytes', String(30 * MIB), '--session-timeout-ms', '600000']
    await using cluster = await Cluster.prepare({ metadata: 1, storage: 0, args })
    const node = cluster.metadata[0]!
    using disk = mountSmallDisk(node.folder, 100 * MIB)
    if (disk === null) return t.skip('this machine does not allow a mount')
    node.start()
    await cluster.ready()
    await cluster.write('POST', '/brokers', { brokerId: 7, host: 'localhost', port: 19_999 })
    const create = (topicName: string) =>
      ask('POST', `${node.url}/api/v1/metadata/topics`, { topicName, assignments: [[7]] })
    assert.equal((await create('before')).status, 201)

    writeFileSync(join(node.folder, 'something-else'), Buffer.alloc(60 * MIB))
    // The node looks at its disk once a second. Topics that are created until then go through, so each has a name of
    // its own.
    let attempts = 0
    const refused = await until('writes are refused', async () => {
      const answer = await create(`attempt-${++attempts}`)
      return answer.status === 503 ? answer : null
    })
    assert.equal(refused.body.error.code, 'STORAGE_FULL')
    assert.match(refused.body.error.message, /\d+ bytes left, of which 31457280 are its reserve; make room/)
    const before = bytesLeftIn(refused.body.error.message)
    writeFileSync(join(node.folder, 'something-else'), Buffer.alloc(2 * MIB), { flag: 'a' })
    await until(
      'the refusal has the bytes that are left now',
      async () => bytesLeftIn((await create('no')).body.error.message) <= before - MIB,
    )
    assert.equal((await cluster.readAt(node, '/topics/before?consistency=linearizable')).status, 200)
    assert.equal((await cluster.readAt(node, `/topics/attempt-${attempts}`)).status, 404)

    rmSync(join(node.folder, 'something-else'))
    await until('writes are taken again', async () => (await create('after')).status === 201)
    await node.end('SIGKILL')
  },
)
