import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Cluster } from '../harness/cluster.ts'
import { answers, NodeProcess } from '../harness/node-process.ts'
import { freePorts } from '../harness/ports.ts'

test('a metadata node that moved to another port takes part, though the others know only the old one', async () => {
  await using cluster = await Cluster.start({ metadata: 3, storage: 0 })
  const leader = await cluster.controller()
  const old = cluster.metadata.find(node => node !== leader)!
  await old.end('SIGTERM')

  const entry = { ...old.entry, port: (await freePorts(1))[0]! }
  const services = join(cluster.home, 'moved.json')
  const entries = cluster.metadata.map(node => (node === old ? entry : node.entry))
  writeFileSync(services, JSON.stringify({ services: { 'metadata-services': entries } }))
  const moved = new NodeProcess('metadata', entry, cluster.home, ['--services', services])
  cluster.metadata[cluster.metadata.indexOf(old)] = moved
  moved.start()
  await answers(moved, '/health/ready')

  // The moved node counts as a voter: without the third node, there is a majority only with it.
  const third = cluster.metadata.find(node => node !== leader && node !== moved)!
  await third.end('SIGKILL')
  await answers(leader, '/api/v1/metadata/topics?consistency=linearizable')
})
