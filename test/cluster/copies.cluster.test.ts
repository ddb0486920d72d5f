// A copy of a cluster's volumes has its id, its key and its certificates. Neither may change the other.

import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { dmq, runCommand } from '../harness/cli.ts'
import { Cluster } from '../harness/cluster.ts'
import { ask, readFrom } from '../harness/http.ts'
import { answers, type NodeProcess } from '../harness/node-process.ts'
import { SecureCluster } from '../harness/secure-cluster.ts'
import { until } from '../harness/until.ts'
import { Drill } from './drill.ts'

const PATIENT = ['--timeout', '2m']

const valuesIn = (printed: string) =>
  printed
    .trimEnd()
    .split('\n')
    .map(line => line.split('  ').at(-1))

const refuses = (node: NodeProcess, stranger: NodeProcess) =>
  until(`${node.name} refuses the copy of ${stranger.name}`, async () =>
    node
      .logged('stranger.refused')
      .find(({ kind, nodeId }) => kind === stranger.kind && nodeId === stranger.entry.id),
  )
const says = (cluster: Cluster, text: RegExp) =>
  until(`dmq explain says ${text}`, async () => text.test(await cluster.dmq('explain')))
const hasMetadataCopy = (node: NodeProcess) =>
  until(`${node.name} has saved its metadata`, async () => existsSync(join(node.folder, 'metadata-copy')))

async function withOrders(metadata: number, storage: number): Promise<Cluster> {
  const cluster = await Cluster.start({ metadata, storage })
  const brokers = cluster.storage.map(({ entry }) => entry.id).reverse()
  await cluster.dmq('topic', 'create', 'orders', '-a', brokers.join(':'), ...PATIENT)
  await cluster.dmq('produce', 'orders', '--value', 'before', ...PATIENT)
  for (const node of cluster.storage) await hasMetadataCopy(node)
  return cluster
}

async function assertUnharmed(cluster: Cluster): Promise<void> {
  await cluster.dmq('produce', 'orders', '--value', 'after', ...PATIENT)
  assert.deepEqual(valuesIn(await cluster.dmq('consume', 'orders', ...PATIENT)), ['before', 'after'])
  const own = cluster.metadata.map(({ url }) => url)
  for (const node of cluster.storage) {
    assert.deepEqual(
      node.logged('following').filter(({ url }) => !own.includes(url)),
      [],
    )
    assert.deepEqual(node.logged('records.deleted'), [])
  }
}

test('drill: copies refuse to start while their originals answer, and change nothing on their disks', async () => {
  await using cluster = await withOrders(1, 1)
  await using drill = await Drill.of(cluster, cluster.all)
  for (const [i, copy] of drill.nodes.entries()) {
    copy.start()
    assert.equal(await copy.ended(), 1)
    assert.match(
      copy.output,
      new RegExp(`is a copy: .* still runs at localhost:${cluster.all[i]!.port}.*dmq clone`),
    )
    assert.equal(readFileSync(join(copy.folder, 'address'), 'utf8').trim(), cluster.all[i]!.url)
  }
  await assertUnharmed(cluster)
})

test('drill: copies that do start are refused, logged and explained, also while the quorum of the original is down', async () => {
  await using cluster = await withOrders(3, 3)
  // The leader of orders is left out, so the copy's followers and its controller keep its address.
  const leader = cluster.storage[2]!
  await using drill = await Drill.of(
    cluster,
    cluster.all.filter(node => node !== leader),
  )
  drill.startUnaware()
  const inCopy = (...words: string[]) =>
    dmq(
      drill.nodes.slice(0, 3).map(({ url }) => url),
      ...words,
      ...PATIENT,
    )
  await until('the leader refuses a controller of the copy', async () =>
    leader.logged('stranger.refused').some(({ kind }) => kind === 'metadata'),
  )
  await says(
    cluster,
    /a stranger has the cluster key.*calls itself metadata node[\s\S]*broker 103 refuses it[\s\S]*dmq clone/,
  )
  assert.match(await (await fetch(`${leader.url}/metrics`)).text(), /^dmq_strangers [1-9]/m)

  // The copy's brokers get their ids when the originals, which answer its probes, are gone.
  for (const node of [...cluster.metadata, ...cluster.storage.slice(0, 2)]) await node.end('SIGKILL')
  await refuses(leader, drill.nodes[3]!)
  for (let i = 0; i < 6; i++) await inCopy('topic', 'create', `drill-${i}`, '-a', '101')
  await inCopy('topic', 'delete', 'orders')
  const lastPush = async () => {
    const [controller] = (
      await Promise.all(
        drill.nodes.slice(0, 3).map(({ url }) => ask('GET', `${url}/api/v1/metadata/sync/status`)),
      )
    ).filter(({ status }) => status === 200)
    return JSON.stringify(controller?.body)
  }
  await until('the copy has been refused', async () =>
    /is refused: none of the metadata nodes/.test(await lastPush()),
  )

  for (const node of cluster.all.filter(({ running }) => !running)) node.start()
  await cluster.ready()
  await assertUnharmed(cluster)
})

test('drill: a copy that gives the very address of its original is refused too', async () => {
  await using cluster = await withOrders(1, 1)
  const [original, storage] = cluster.all as [NodeProcess, NodeProcess]
  await using drill = await Drill.of(cluster, [original])
  const copy = drill.nodes[0]!
  copy.ownArgs = ['--services', join(cluster.home, 'services.json'), '--port', `${copy.port}`]
  copy.start()

  const { msg } = await refuses(storage, copy)
  assert.match(msg, new RegExp(`another process answers at localhost:${original.port}`))
  await dmq([copy.url], 'topic', 'delete', 'orders', ...PATIENT)
  await assertUnharmed(cluster)
})

test('Raft: the copy of a voter is refused while its original answers, and still when that one has stopped', async () => {
  await using cluster = await withOrders(3, 1)
  const controller = await cluster.controller()
  const [original, other] = cluster.metadata.filter(node => node !== controller) as [NodeProcess, NodeProcess]
  await using drill = await Drill.of(cluster, [original], true)
  drill.startUnaware()
  const copy = drill.nodes[0]!
  for (const node of [controller, other]) await refuses(node, copy)
  await says(
    cluster,
    new RegExp(`metadata node ${other.entry.id} refuses it: .* answers at localhost:${original.port}`),
  )

  // With the copy, the controller would still have a majority.
  for (const node of [original, other]) await node.end('SIGKILL')
  await until(
    'the controller has stepped down',
    async () => (await ask('GET', `${controller.url}/api/v1/metadata/controller`)).status === 503,
  )
  assert.equal((await ask('GET', `${copy.url}/api/v1/metadata/controller`)).status, 503)

  // A node that has restarted knows of no refusal, so it can tell the copy only while the original answers.
  original.start()
  await answers(original, '/health/ready')
  other.start()
  await cluster.ready()
  await assertUnharmed(cluster)
})

test('registration: the copy of a storage node is refused while its original answers, even if that one is fenced', async () => {
  await using cluster = await withOrders(1, 1)
  const [controller, original] = cluster.all as [NodeProcess, NodeProcess]
  await using drill = await Drill.of(cluster, [original], true)
  drill.startUnaware()
  await refuses(controller, drill.nodes[0]!)
  await says(cluster, /calls itself storage node 101 is refused/)

  const { brokerEpoch } = (await cluster.read('/brokers/101')).body
  const fence = { brokerId: 101, brokerEpoch, metadataVersion: 0, timestamp: Date.now(), wantFence: true }
  assert.equal((await cluster.write('POST', '/heartbeat/101', fence)).body.brokerStatus, 'OFFLINE')
  const again = {
    brokerId: 101,
    host: 'localhost',
    port: drill.nodes[0]!.port,
    incarnationId: crypto.randomUUID(),
  }
  assert.equal((await cluster.write('POST', '/brokers', again)).body.error.code, 'DUPLICATE_BROKER')
  await cluster.ready()
  await assertUnharmed(cluster)
})

test('registration: a copy that gives the address of its original does not take over when that one restarts', async () => {
  await using cluster = await withOrders(1, 1)
  const original = cluster.storage[0]!
  const copy = { brokerId: 101, host: 'localhost', port: original.port, incarnationId: crypto.randomUUID() }
  const register = async () => (await cluster.write('POST', '/brokers', copy)).body.error?.code
  assert.equal(await register(), 'DUPLICATE_BROKER')
  await original.end('SIGTERM')
  assert.equal(await register(), 'DUPLICATE_BROKER')
  original.start()
  await cluster.ready()
  await assertUnharmed(cluster)
})

test('move: a whole cluster starts at other addresses, and takes nobody for a stranger', async () => {
  await using cluster = await withOrders(3, 3)
  for (const node of cluster.all.toReversed()) await node.end('SIGTERM')
  await using moved = await Drill.of(cluster, cluster.all)
  for (const node of moved.nodes) node.start()
  for (const node of moved.nodes) await answers(node, '/health/ready')

  const run = (...words: string[]) =>
    dmq(
      moved.nodes.slice(0, 3).map(({ url }) => url),
      ...words,
      ...PATIENT,
    )
  await run('produce', 'orders', '--value', 'after')
  assert.deepEqual(valuesIn(await run('consume', 'orders')), ['before', 'after'])
  await until('no stranger is a finding', async () => !/stranger/.test(await run('explain')))
})

test('replaced voters: a storage node follows voters that its configuration lacks, also after its restart', async () => {
  await using cluster = await withOrders(1, 1)
  const [first, storage] = cluster.all as [NodeProcess, NodeProcess]
  const second = await cluster.addMetadataNode(2)
  await cluster.dmq('quorum', 'replace', '1', '2', '--url', second.url, ...PATIENT)
  const follows = () =>
    until('it follows the new voter', async () => {
      const { status, controller } = await readFrom(storage, '/api/v1/storage/status?partitions=false')
      return (
        status === 'ONLINE' &&
        controller?.url === second.url &&
        existsSync(join(storage.folder, 'metadata-nodes.json'))
      )
    })
  await follows()
  await first.end('SIGTERM')
  await storage.end('SIGKILL')
  storage.start()
  await follows()
  await assertUnharmed(cluster)
  assert.deepEqual(storage.logged('stranger.refused'), [])
})

test('empty voter: founds no cluster beside a storage node with records, and dmq recover brings the cluster back', async () => {
  await using cluster = await withOrders(1, 1)
  const [voter, storage] = cluster.all as [NodeProcess, NodeProcess]
  await until('the copy has the topic', async () => {
    const { metadataVersion, savedMetadataVersion } = await readFrom(
      storage,
      '/api/v1/storage/status?partitions=false',
    )
    return metadataVersion === savedMetadataVersion
  })
  await voter.end('SIGKILL')
  voter.wipe()
  voter.start()
  await says(cluster, /belongs to no cluster[\s\S]*storage node 101 holds records of cluster.*dmq recover/)
  assert.equal((await ask('GET', `${voter.url}/health/ready`)).status, 503)

  await voter.end('SIGTERM')
  const recovered = await runCommand([
    'recover',
    voter.folder,
    '--copy',
    join(storage.folder, 'metadata-copy'),
    '--yes',
  ])
  assert.equal(recovered.code, 0, recovered.err)
  voter.start()
  await cluster.ready()
  await assertUnharmed(cluster)
})

test('empty voter: if it has founded a cluster while the storage node was down, dmq explain says that this is broken', async () => {
  await using cluster = await withOrders(1, 1)
  const [voter, storage] = cluster.all as [NodeProcess, NodeProcess]
  for (const node of [storage, voter]) await node.end('SIGTERM')
  voter.wipe()
  voter.start()
  await cluster.ready()
  storage.start()
  await says(cluster, /^Storage node 101 belongs to another cluster[\s\S]*dmq recover/)
})

test('dmq clone: a drill with TLS and logins runs beside its original, and neither sees what the other does', async () => {
  await using secure = await SecureCluster.start(3, 3, [], ['--auto-join', 'true'])
  const { nodes: cluster } = secure
  const at =
    (nodes: readonly NodeProcess[]) =>
    async (...words: string[]) => {
      const urls = nodes.slice(0, 3).map(({ url }) => url.replace('http:', 'https:'))
      const env = { DMQ_BOOTSTRAP: urls.join(), DMQ_USER: 'admin', DMQ_PASSWORD: secure.admin.password }
      const { code, out, err } = await runCommand(
        [...words, '--ca-file', secure.certificates.caFile, ...PATIENT],
        { env },
      )
      assert.equal(code, 0, err)
      return out
    }
  const inOriginal = at(cluster.all)
  await inOriginal('topic', 'create', 'orders', '-r', '3')
  await inOriginal('produce', 'orders', '--value', 'before')
  for (const node of cluster.storage) await hasMetadataCopy(node)

  await using drill = await Drill.of(cluster, cluster.all)
  for (const [i, node] of drill.nodes.entries())
    node.ownArgs = ['--secure', '--tls-dir', secure.tlsDirOf(cluster.all[i]!), '--auto-join', 'true']
  for (const node of [drill.nodes[0]!, drill.nodes[3]!]) {
    node.start()
    assert.equal(await node.ended(), 1)
    assert.match(node.output, /is a copy/)
  }

  const clone = async (folder: string, ...flags: string[]) => {
    const { code, out, err } = await runCommand(['clone', folder, '--name', 'drill', '--json', ...flags])
    assert.equal(code, 0, err)
    return JSON.parse(out)
  }
  const planned = await clone(drill.home)
  assert.deepEqual(
    planned.nodes.map(({ step }: any) => step),
    ['keepsMetadata', 'startsEmpty', 'startsEmpty', ...Array(3).fill('keepsRecords')],
  )
  // Each machine does it for itself, and one of them twice.
  for (const { folder } of [...drill.nodes.toReversed(), drill.nodes[1]!])
    assert.equal((await clone(folder, '--yes')).clusterId, planned.clusterId)

  for (const node of drill.nodes) node.start()
  for (const node of drill.nodes) await answers(node, '/health/ready')
  const inClone = at(drill.nodes)
  assert.equal(JSON.parse(await inClone('cluster', '--json')).clusterId, planned.clusterId)
  assert.equal(JSON.parse(await inOriginal('cluster', '--json')).clusterId, planned.originalClusterId)
  await until('all three vote', async () => JSON.parse(await inClone('quorum', '--json')).voters.length === 3)
  await inClone('produce', 'orders', '--value', 'in the clone')
  await inOriginal('produce', 'orders', '--value', 'after')
  assert.deepEqual(valuesIn(await inClone('consume', 'orders')), ['before', 'in the clone'])
  await inClone('topic', 'delete', 'orders')
  assert.deepEqual(valuesIn(await inOriginal('consume', 'orders')), ['before', 'after'])
  for (const node of cluster.all) assert.deepEqual(node.logged('stranger.refused'), [])

  for (const node of drill.nodes) await node.end('SIGKILL')
  const next = await clone(drill.home)
  assert.equal(
    next.originalClusterId,
    planned.clusterId,
    'a snapshot of the clone is cloned again, under the same name',
  )
  assert.notEqual(next.clusterId, planned.clusterId)
})

test('dmq clone: refuses a running node, folders of two clusters, and a folder of no node', async () => {
  await using one = await withOrders(1, 1)
  await using other = await withOrders(1, 1)
  const refusal = async (...folders: string[]) => {
    const { code, err } = await runCommand(['clone', ...folders, '--name', 'drill', '--yes'])
    assert.equal(code, 1)
    return err
  }
  assert.match(await refusal(one.home), /the folder is in use/)
  for (const node of [...one.all, ...other.all]) await node.end('SIGKILL')
  assert.match(await refusal(one.home, other.home), /Clone one cluster at a time/)
  assert.match(
    await refusal(join(one.metadata[0]!.folder, 'raft')),
    /is not the data directory of a server or of a node/,
  )
  assert.match(
    await refusal(one.home, '--from-voter', '2'),
    /--from-voter 2 is not a voter .* expected one of 1/,
  )
  assert.ok(one.all.every(({ folder }) => !existsSync(join(folder, 'clone.json'))))

  assert.equal((await runCommand(['clone', one.home, '--name', 'drill', '--yes'])).code, 0)
  assert.match(await refusal(one.home, '--from-voter', '2'), /was cloned with --from-voter 1/)
})
