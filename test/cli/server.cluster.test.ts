import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { globSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { promisify } from 'node:util'
import { dmq } from '../harness/cli.ts'
import { ask, readFrom } from '../harness/http.ts'
import { freePorts } from '../harness/ports.ts'
import { CLUSTER_KEY, main } from '../harness/program.ts'
import { endWithUs } from '../harness/server-process.ts'
import { until } from '../harness/until.ts'

const onLinux = { skip: process.platform !== 'linux' && 'needs several loopback addresses, and /proc' }
const home = mkdtempSync(join(tmpdir(), 'dmq-server-'))
after(() => rmSync(home, { recursive: true, force: true }))

const keyFile = join(home, 'cluster.key')
writeFileSync(keyFile, CLUSTER_KEY)

async function portArguments() {
  const [metadata, storage, kafka] = await freePorts(3)
  const args = ['--metadata-port', `${metadata}`, '--storage-port', `${storage}`, '--kafka-port', `${kafka}`]
  return { metadata, storage, args }
}

function startServer(name: string, ...args: string[]) {
  const child = spawn(process.execPath, [main, 'server', '--data-dir', join(home, name), ...args], {
    stdio: 'ignore',
  })
  endWithUs(child)
  const nodes = () =>
    readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').trim().split(' ').map(Number)
  return { child, nodes, ended: once(child, 'exit') }
}

async function refusal(name: string, ...args: string[]): Promise<string> {
  const running = promisify(execFile)(process.execPath, [
    main,
    'server',
    '--data-dir',
    join(home, name),
    ...args,
  ])
  const { code, stderr } = await running.then(
    () => assert.fail('it has run'),
    error => error,
  )
  assert.deepEqual([code, stderr.trim().split('\n').length], [1, 1], stderr)
  return stderr
}

function isGone(pid: number): boolean {
  try {
    return /^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'))
  } catch {
    return true
  }
}

test(
  'a server alone needs only a folder, ends with either of its nodes, and leaves none behind',
  onLinux,
  async () => {
    const { metadata, storage, args } = await portArguments()
    const run = (...words: string[]) => dmq([`http://localhost:${metadata}`], ...words)
    const inSync = () => run('wait', 'in-sync', `localhost:${storage}`, '--timeout', '2m')
    await assert.rejects(
      run('wait', 'ready', `localhost:${storage}`, '--timeout', '1'),
      /is not ready: it does not answer/,
    )

    const first = startServer('alone', ...args, '--rack', 'a')
    assert.match(await inSync(), /is in sync/)
    assert.equal(statSync(join(home, 'alone', 'cluster.key')).mode & 0o077, 0)
    await run('topic', 'create', 't')
    await run('produce', 't', '--value', 'hello')
    assert.equal(
      (await ask('GET', `http://localhost:${metadata}/api/v1/metadata/brokers/101`)).body.rack,
      'a',
    )
    await assert.rejects(run('wait', 'in-sync', `localhost:${metadata}`), /Only storage nodes have it/)
    const nodes = first.nodes()
    process.kill(nodes[1]!, 'SIGKILL')
    assert.deepEqual([(await first.ended)[0], nodes.every(isGone)], [1, true])

    const second = startServer('alone', ...args)
    await inSync()
    assert.match(await run('consume', 't'), /hello/)
    const orphans = second.nodes()
    second.child.kill('SIGKILL')
    await until('its nodes have ended', async () => orphans.every(isGone))
  },
)

test(
  'three servers: each is safe to stop only while the others are there, and keeps its place',
  onLinux,
  async () => {
    const { metadata, storage, args } = await portArguments()
    const voters = ['127.0.0.1', '127.0.0.2', '127.0.0.3']
    const shared = [...args, '--cluster-key-file', keyFile]
    const servers = voters.map(name =>
      startServer(name, ...shared, '--voters', voters.join(), '--name', name),
    )
    const run = (...words: string[]) =>
      dmq(
        voters.map(name => `http://${name}:${metadata}`),
        ...words,
      )
    for (const name of voters) await run('wait', 'in-sync', `${name}:${storage}`, '--timeout', '2m')
    await run('topic', 'create', 't', '-p', '3', '-r', '3')
    const id: number = JSON.parse(await run('quorum', '--json')).nodeId
    const other = (id % 3) + 1
    assert.match(await run('wait', 'safe-to-stop', `${100 + id}`, '--timeout', '2m'), /is safe to stop/)

    servers[id - 1]!.child.kill('SIGTERM')
    assert.equal((await servers[id - 1]!.ended)[0], 0)
    for (const name of voters.toSpliced(id - 1, 1))
      await readFrom(
        { url: `http://${name}:${metadata}` },
        '/api/v1/metadata/topics?consistency=linearizable',
      )
    const { partitions } = JSON.parse(await run('topic', 'describe', 't', '--json'))
    assert.ok(partitions.every(({ leader }: any) => leader !== null && leader !== 100 + id))
    await assert.rejects(
      run('wait', 'safe-to-stop', `${100 + other}`, '--timeout', '5s'),
      ({ code, stderr }: any) => {
        assert.match(stderr, /3 partitions would have too few replicas in sync/)
        return code === 1
      },
    )

    const name = voters[id - 1]!
    const files = () => globSync(join(home, name, '**')).map(path => [path, statSync(path).mtimeMs])
    const before = files()
    const turned = [...voters.slice(1), voters[0]].join()
    assert.match(
      await refusal(name, ...shared, '--voters', turned, '--name', name),
      /The order gives the ids/,
    )
    assert.match(
      await refusal(name, ...shared, '--voters', voters.join(), '--name', voters[other - 1]!),
      /is the data directory of server/,
    )
    assert.match(await refusal(name, ...shared), /belongs to a cluster of several servers/)
    assert.deepEqual(files(), before)
    for (const { child } of servers) child.kill('SIGTERM')
    await Promise.all(servers.map(({ ended }) => ended))
  },
)

test('a server that others could reach wants --insecure, and bad options make no folder', async () => {
  for (const [args, text] of [
    [['--host', '0.0.0.0'], /give --tls-dir.* --insecure/],
    [['--listeners', 'A://0.0.0.0:9092'], /give --tls-dir.* --insecure/],
    [
      ['--voters', '192.0.2.1', '--name', '192.0.2.1', '--cluster-key-file', keyFile],
      /give --tls-dir.* --insecure/,
    ],
    [['--advertise', '0.0.0.0:9092'], /an address at which clients reach this server/],
    [['--advertise', 'kafka'], /an address at which clients reach this server/],
  ] as const)
    assert.match(await refusal('none', ...args), text)
  assert.deepEqual(globSync(join(home, 'none')), [])
})

test('a server is in sync on a machine whose name has only an IPv6 address', {
  skip: (process.platform !== 'linux' || process.getuid!() !== 0) && 'needs namespaces, and so root on Linux',
}, async () => {
  const hosts = join(home, 'hosts')
  writeFileSync(hosts, '127.0.0.1 localhost\nfd00::1 six\n')
  const script = `
    ip link set lo up && ip address add fd00::1/128 dev lo && mount --bind ${hosts} /etc/hosts
    "$@" server --insecure --name six --voters six --data-dir ${join(home, 'six')} >&2 &
    "$@" wait in-sync six:8081 --timeout 2m`
  const namespaces = ['--net', '--mount', '--pid', '--fork', '--kill-child']
  const { stdout } = await promisify(execFile)(
    'unshare',
    [...namespaces, 'sh', '-ec', script, 'sh', process.execPath, main],
    {
      env: { ...process.env, CLUSTER_KEY },
    },
  )
  assert.match(stdout, /is in sync/)
})
