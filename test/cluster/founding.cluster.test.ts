import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { Cluster } from '../harness/cluster.ts'
import { ask } from '../harness/http.ts'
import type { NodeProcess } from '../harness/node-process.ts'
import { until } from '../harness/until.ts'

/** One cluster for all tests; each says in which state it leaves the cluster. */
let cluster: Cluster

before(async () => {
  cluster = await Cluster.start({ metadata: 3, storage: 0 })
})
after(() => cluster?.[Symbol.asyncDispose]())

test('who has no proof of the cluster key learns the term, gets no vote, and may not look', async () => {
  const [first] = cluster.metadata as [NodeProcess]
  const vote = { term: 1_000, candidateId: 2, lastLogIndex: 1_000, lastLogTerm: 1_000 }
  const answer = await ask('POST', `${first.url}/api/v1/raft/vote`, vote)
  assert.equal(answer.status, 200)
  assert.equal(answer.body.voteGranted, false)
  assert.ok(answer.body.term < 1_000)
  assert.equal((await ask('GET', `${first.url}/api/v1/raft/status`)).status, 401)
})

test('a wiped data folder is refused, with the remedy', async () => {
  const controller = await cluster.controller()
  const victim = cluster.metadata.find(node => node !== controller)!
  await victim.end('SIGKILL')
  rmSync(victim.folder, { recursive: true })
  victim.start()
  assert.equal(await victim.ended(), 1)
  assert.match(victim.output, /it was wiped, replaced, or belongs elsewhere/)
  assert.match(victim.output, /Put the original data directory back/)
  assert.equal(
    (await cluster.write('POST', '/brokers', { brokerId: 1, host: 'localhost', port: 19_999 })).status,
    201,
  )
})

test('two wiped disks of three do not found a new cluster, and say what to do', async () => {
  // One of the three is wiped and stopped already, by the test before.
  const [third, ...gone] = cluster.metadata.toSorted((a, b) => Number(b.running) - Number(a.running))
  const [first, second] = gone as [NodeProcess, NodeProcess]
  const before = await ask('GET', `${third!.url}/api/v1/metadata/cluster`)
  assert.equal(before.status, 200)
  await Promise.all(cluster.metadata.map(node => node.end('SIGKILL')))
  for (const node of gone) {
    rmSync(node.folder, { recursive: true, force: true })
    node.output = ''
  }
  first.start()
  second.start()
  for (const node of gone)
    await until('it waits for the third', async () => {
      const { body } = await ask('GET', `${node.url}/health/ready`)
      return body?.reasons?.some((reason: string) =>
        reason.includes(`waiting for metadata nodes ${third!.entry.id}`),
      )
    })
  assert.equal((await ask('GET', `${second.url}/api/v1/metadata/controller`)).status, 503)
  third!.start()
  assert.deepEqual(await Promise.all([first.ended(), second.ended()]), [1, 1])
  for (const node of gone) assert.match(node.output, /Put the original data directory back/)
  const after = await until('the survivor answers reads', async () => {
    const answer = await ask('GET', `${third!.url}/api/v1/metadata/cluster`)
    return answer.status === 200 ? answer : null
  })
  assert.equal(after.body.clusterId, before.body.clusterId)
})

test('a cluster that cannot found itself says why, and does so when that is mended', async () => {
  await using unfounded = await Cluster.prepare({ metadata: 3, storage: 0 })
  const [first, second, third] = unfounded.metadata as [NodeProcess, NodeProcess, NodeProcess]
  const untilUnreadyBecause = (node: NodeProcess, pattern: RegExp): Promise<true> =>
    until(`node ${node.entry.id} says ${pattern}`, async () => {
      const { body } = await ask('GET', `${node.url}/health/ready`)
      return pattern.test(body?.reasons?.[0] ?? '') || null
    })
  const startThird = (...args: string[]): void => {
    third.ownArgs = args
    third.start()
  }
  const servicesOf = (...nodes: NodeProcess[]): string => {
    const file = join(unfounded.home, `services-of-${nodes.length}.json`)
    const entries = nodes.map(({ entry }) => entry)
    writeFileSync(file, JSON.stringify({ services: { 'metadata-services': entries } }))
    return file
  }
  first.start()
  second.start()

  startThird('--services', servicesOf(first, third))
  await untilUnreadyBecause(
    first,
    /3 \(its services\.json lists the metadata nodes 1, 3, that of this node 1, 2, 3/,
  )
  await untilUnreadyBecause(
    third,
    /1 \(its services\.json lists the metadata nodes 1, 2, 3, that of this node 1, 3/,
  )
  await third.end('SIGKILL')
  third.wipe()

  startThird('--node-id', '2', '--port', String(third.entry.port))
  await untilUnreadyBecause(
    first,
    /3 \(.*metadata node 2 runs at this address, not node 3\. Start it with --node-id 3/,
  )
  await untilUnreadyBecause(
    third,
    /3 \(.*metadata node 2 runs at this address, not node 3\. Start it with --node-id 3/,
  )
  await third.end('SIGKILL')
  third.wipe()

  startThird('--services', servicesOf(third))
  await until(
    'it is a cluster of its own',
    async () => (await ask('GET', `${third.url}/health/ready`)).status === 200,
  )
  await third.end('SIGKILL')
  startThird()
  await untilUnreadyBecause(
    first,
    /3 \(it belongs to cluster \S+ already.*dmq quorum add 1.*stop node 3, and empty its data/,
  )
  await third.end('SIGKILL')
  third.wipe()

  startThird()
  await unfounded.ready()
})
