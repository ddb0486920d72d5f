import assert from 'node:assert/strict'
import { mkdirSync, mkdtempDisposableSync, readFileSync, renameSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { Network, Running } from '../deploy/network.ts'
import { dmq, runCommand } from '../harness/cli.ts'
import { clientOf, consumed } from '../harness/kafka/kafkajs.ts'
import { NumberWriter } from '../harness/kafka/number-writer.ts'
import { freePortsInRow } from '../harness/ports.ts'
import { CLUSTER_KEY, main } from '../harness/program.ts'
import { until } from '../harness/until.ts'

type Run = (...words: string[]) => Promise<string>

const hostOf = (brokerId: number): number => brokerId % 1_000

async function replicaLists(run: Run, topic: string): Promise<number[][]> {
  const { partitions } = JSON.parse(await run('topic', 'describe', topic, '--json'))
  return partitions.map(({ replicas }: { replicas: number[] }) => replicas)
}

test('three servers of two nodes: no partition has two copies on one, and a killed one takes nothing acknowledged with it', {
  skip: process.getuid?.() !== 0 && 'network namespaces need root',
}, async () => {
  await using network = new Network(3)
  const voters = [0, 1, 2].map(machine => network.address(machine))
  const servers = voters.map((name, machine) =>
    network.run(
      machine,
      `host${machine + 1}`,
      [process.execPath, main, 'server', '--insecure', '--name', name, '--voters', voters.join()],
      {
        CLUSTER_KEY,
        DMQ_DATA_DIR: join(network.folder, name),
        DMQ_STORAGE_NODES: '2',
        DMQ_HEALTH_PORT: '8080',
        DMQ_GROUP_INITIAL_REBALANCE_DELAY_MS: '0',
      },
    ),
  )
  const inSync = (machine: number) => network.answers(machine, 8080, '/health/in-sync', servers[machine]!)
  for (const machine of servers.keys()) await inSync(machine)
  const run: Run = (...words) =>
    dmq(
      voters.map(name => `http://${name}:9091`),
      ...words,
      '--timeout',
      '2m',
    )

  await assert.rejects(run('topic', 'create', 'wide', '-r', '4'), /needs 4 hosts/)
  await run('topic', 'create', 't', '-p', '6', '-r', '3')
  assert.match(await run('wait', 'safe-to-stop', '1101'), /is safe to stop/)
  // Either broker alone could go, but not their machine.
  await run('topic', 'create', 'by-hand', '-a', '102:1102')
  await assert.rejects(
    dmq([`http://${voters[0]}:9091`], 'wait', 'safe-to-stop', '102', '--timeout', '5s'),
    /would have no leader \(by-hand-0\)/,
  )

  const kafka = clientOf(voters.map(name => `${name}:9092`))
  const writer = new NumberWriter(kafka, { topic: 't' })
  await writer.start()
  await writer.more(100)
  await servers[0]!.kill()
  await writer.more(100)
  await writer.stop()

  const read = await consumed(kafka, 't', writer.acknowledged.length)
  assert.deepEqual(
    read.map(({ value }) => Number(value)).sort((a, b) => a - b),
    writer.acknowledged,
  )
  for (const topic of ['t', '__consumer_offsets']) {
    const lists = await replicaLists(run, topic)
    for (const list of lists) assert.deepEqual(list.map(hostOf).sort(), [101, 102, 103], topic)
    if (topic === 't') assert.equal(new Set(lists.flat()).size, 6)
  }
  assert.match(await run('explain', 'broker', '1101'), /all brokers of host 101 are away: 101, 1101/)

  servers[0]!.start()
  await inSync(0)
})

test('a secure server goes from one node to two and back, and outlives the disk of one', {
  skip: process.platform !== 'linux' && 'needs process groups, and ps',
}, async () => {
  using home = mkdtempDisposableSync(join(tmpdir(), 'dmq-server-'))
  const [data, disk, certs] = ['data', 'disk', 'certs'].map(name => join(home.path, name)) as [
    string,
    string,
    string,
  ]
  const tlsDir = join(certs, 'localhost')
  const [metadata, storage, kafka, health] = await freePortsInRow(13)
  const ports = `--metadata-port ${metadata} --storage-port ${storage} --kafka-port ${kafka} --health-port ${health}`
  const line = [
    'server',
    '--data-dir',
    data,
    '--tls-dir',
    tlsDir,
    '--name',
    'localhost',
    '--host',
    'localhost',
    ...ports.split(' '),
  ]
  const both = ['--storage-dirs', `${data},${disk}`]
  const run: Run = async (...words) => {
    const { code, out, err } = await runCommand([
      ...words,
      '--tls-dir',
      tlsDir,
      '--bootstrap',
      `localhost:${metadata}`,
      '--timeout',
      '2m',
    ])
    assert.equal(code, 0, err)
    return out
  }
  const probe = (path: string) => fetch(`http://localhost:${health}/health/${path}`)
  const inSync = () => until('all nodes are in sync', async () => (await probe('in-sync')).ok)
  const makeCertificate = (...more: string[]) =>
    runCommand(['cert', 'create', 'localhost', '--folder', certs, ...more])

  const start = (...more: string[]) =>
    new Running('the server', [process.execPath, main, ...line, ...more], process.env)
  await makeCertificate()
  let server = start()
  await using _ = { [Symbol.asyncDispose]: () => server.kill() }
  const logs = (text: string) => until(`the log has ${text}`, async () => server.output.includes(text))
  const stop = async () => assert.equal(await server.end('SIGTERM'), 0)

  await inSync()
  await run('topic', 'create', 't', '-p', '2')
  for (const partition of ['0', '1'])
    await run('produce', 't', '--partition', partition, '--value', `in-${partition}`)
  await stop()

  mkdirSync(disk)
  assert.match(
    (await runCommand([...line, ...both])).err,
    /does not name storage node 1101.* --storage-nodes 2/,
  )
  await makeCertificate('--storage-nodes', '2')
  server = start(...both)
  await inSync()
  await run('reassign', 'start', 't-1=1101')
  await until('the replica has moved', async () => `${await replicaLists(run, 't')}` === '101,1101')

  const { pid } = JSON.parse(readFileSync(join(disk, 'storage', 'lock'), 'utf8'))
  renameSync(disk, `${disk}-away`)
  process.kill(pid, 'SIGKILL')
  await logs('storage node 1101 is down (ENOENT')
  assert.equal((await probe('live')).status, 200)
  assert.deepEqual(await (await probe('ready')).json(), {
    status: 'not ready',
    reasons: ['storage node 1101 does not answer'],
  })
  await run('produce', 't', '--partition', '0', '--value', 'meanwhile')
  renameSync(`${disk}-away`, disk)
  await logs('node.back')
  assert.match(await dmq([], 'wait', 'in-sync', `localhost:${health}`, '--timeout', '2m'), /is in sync/)
  await stop()

  assert.match(
    (await runCommand(line)).err,
    /storage node 1101 holds \d+ replica.* dmq broker decommission 1101/,
  )
  server = start(...both)
  await inSync()
  await run('broker', 'decommission', '1101', '--wait')
  await stop()
  server = start()
  await inSync()
  await run('broker', 'remove', '1101')
  const records = await run('consume', 't')
  for (const value of ['in-0', 'in-1', 'meanwhile']) assert.match(records, new RegExp(value))
  await stop()
})
