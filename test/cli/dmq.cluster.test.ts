import assert from 'node:assert/strict'
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { after, before, test } from 'node:test'
import { type Run, runCommand, startDmq } from '../harness/cli.ts'
import { Cluster } from '../harness/cluster.ts'
import { ask, readFrom } from '../harness/http.ts'
import { freePorts } from '../harness/ports.ts'
import { CLUSTER_KEY } from '../harness/program.ts'
import { until } from '../harness/until.ts'

const dmq = join(import.meta.dirname, '..', '..', 'bin', 'dmq.mjs')
let cluster: Cluster

/** Runs one command against the cluster, as a user would. */
function run(...args: readonly string[]): Promise<Run> {
  return runWith({}, ...args)
}

/** The same, with these variables besides. */
function runWith(variables: Readonly<Record<string, string>>, ...args: readonly string[]): Promise<Run> {
  const bootstrap = cluster.metadata.map(({ url }) => url).join(',')
  return runCommand(args, { env: { DMQ_BOOTSTRAP: bootstrap, CLUSTER_KEY, NO_COLOR: '1', ...variables } })
}

before(async () => {
  cluster = await Cluster.start({ metadata: 3, storage: 1 })
})
after(() => cluster?.[Symbol.asyncDispose]())

test('a topic is created, listed, described, altered and deleted', async () => {
  // Commands read at the first node, which may follow.
  const caughtUp = () => readFrom(cluster.metadata[0]!, '/api/v1/metadata/topics?consistency=linearizable')
  const created = await run('topic', 'create', 'orders', '-p', '2', '-c', 'retention.ms=1000')
  assert.equal(created.code, 0, created.err)
  assert.match(created.out, /topic orders created/)
  await caughtUp()
  assert.match((await run('topic', 'list')).out, /^orders\s+2\s+1\s+retention\.ms=1000$/m)
  const described = JSON.parse((await run('topic', 'describe', 'orders', '--json')).out)
  assert.deepEqual(
    described.partitions.map((partition: { leader: number }) => partition.leader),
    [101, 101],
  )
  const altered = await run('topic', 'alter', 'orders', '-p', '3', '--reset', 'retention.ms')
  assert.equal(altered.code, 0, altered.err)
  assert.match(altered.out, /^\s+2\s+101\s+0\s+101\s+101/m)
  assert.match((await run('topic', 'delete', 'orders')).out, /topic orders deleted/)
  await caughtUp()
  assert.equal((await run('topic', 'list')).out, 'none\n')
})

test('brokers, cluster and quorum are shown as tables and as JSON', async () => {
  assert.match((await run('broker', 'list')).out, /^\s*101\s+localhost:\d+\s+-\s+ONLINE/m)
  assert.match((await run('broker', 'describe', '101')).out, /^status\s+ONLINE/m)
  assert.match((await run('cluster')).out, /^brokers\s+1, 1 ONLINE$/m)
  const quorum = await run('quorum')
  assert.match(quorum.out, /^\s*\d\s+LEADER/m, quorum.err)
  assert.equal(JSON.parse((await run('quorum', '--json')).out).voters.length, 3)
})

test('an error is one line with its code, and the exit code is 1', async () => {
  const missing = await run('topic', 'describe', 'nothing')
  assert.deepEqual([missing.code, missing.out], [1, ''])
  assert.equal(missing.err, 'dmq: UNKNOWN_TOPIC: topic "nothing" does not exist\n')
  const illegal = await run('topic', 'create', 'bad name')
  assert.match(illegal.err, /^dmq: INVALID_TOPIC: .*1 to 249 characters.*\n$/)
})

test('a mistake in the command line is exit code 2, and says where help is', async () => {
  for (const args of [
    ['topics'],
    ['topic', 'create'],
    ['topic', 'create', 'x', '-p', 'many'],
    ['topic', 'alter', 'x'],
  ]) {
    const { code, err } = await run(...args)
    assert.equal(code, 2, args.join(' '))
    assert.match(err, /error: /)
  }
  const help = await run('topic', 'create', '--help')
  assert.deepEqual([help.code, /Examples:/.test(help.out)], [0, true])
})

test('an address may be host and port; what is none, or no number there is, is refused at once', async () => {
  const { port } = new URL(cluster.metadata[0]!.url)
  assert.equal((await run('topic', 'list', '-b', `localhost:${port}`)).code, 0)
  const cases: [string[], RegExp][] = [
    [
      ['topic', 'list', '-b', 'nonsense'],
      /"nonsense" is not the address of a metadata node; http:\/\/host:9091/,
    ],
    [['topic', 'list', '-b', 'localhost:9091,ftp://x'], /"ftp:\/\/x" is not the address of a metadata node/],
    [['history', '-n', '0'], /1 to 1000 is expected/],
    [['history', '-n', '5000'], /1 to 1000 is expected/],
    [['history', '--from', '5', '--to', '3'], /--from 5 is after --to 3/],
    [['features', 'upgrade', 'metadata.version=2'], /dmq features upgrade metadata\.version --to 2/],
  ]
  for (const [args, expected] of cases) {
    const { code, err } = await run(...args)
    assert.equal(code, 2, args.join(' '))
    assert.match(err, expected)
  }
  const printed = JSON.parse((await run('topic', 'list', '-b', 'nonsense', '--json')).err)
  assert.equal(printed.error.code, 'USAGE')
})

test('an option on the command line goes before the environment, whichever of two ways each takes', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-options-'))
  const elsewhere = join(folder, 'services.json')
  writeFileSync(elsewhere, JSON.stringify({ metadataServices: [{ id: 1, url: 'http://localhost:1' }] }))
  const keyFile = join(folder, 'cluster.key')
  writeFileSync(keyFile, CLUSTER_KEY)
  const services = join(cluster.home, 'services.json')
  const { url } = cluster.metadata[0]!

  const cases: [Record<string, string>, string[]][] = [
    [{ DMQ_SERVICES: elsewhere }, ['topic', 'list', '-b', url]],
    [{ DMQ_SERVICES: elsewhere }, ['quorum', 'remove', '9', '-b', url]],
    [{ DMQ_BOOTSTRAP: 'localhost:1' }, ['topic', 'list', '--services', services]],
    [{ CLUSTER_KEY: 'the-key-of-another-cluster' }, ['quorum', '--cluster-key-file', keyFile]],
  ]
  for (const [variables, args] of cases) {
    const { err } = await runWith(variables, ...args)
    assert.match(err, /^$|the voters are 1, 2, 3/, args.join(' '))
  }
  const both = await run('topic', 'list', '-b', url, '--services', services)
  assert.equal(both.code, 2)
  assert.match(
    both.err,
    /-b, --bootstrap and --services both name the metadata nodes.* Leave one of them out/,
  )
  rmSync(folder, { recursive: true })
})

test('a feature that is not known is answered with those that are', async () => {
  const { err } = await run('features', 'upgrade', 'foo')
  assert.match(err, /feature "foo" is not known; known are metadata\.version/)
})

test('a change of members that names nobody is refused before anything is done', async () => {
  const nowhere = ['--url', 'http://localhost:1', '--timeout', '400']
  const replaced = await run('quorum', 'replace', '9', '4', ...nowhere)
  assert.match(replaced.err, /node 9 is not a voter; the voters are 1, 2, 3\n/)
  assert.match((await run('quorum', 'remove', '9')).err, /node 9 is not a member .* the voters are 1, 2, 3\n/)
  assert.match((await run('quorum', 'add', '4', ...nowhere)).err, /no answer from .*tried for 400 ms/)
})

test('who gives another key is told which option it is', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-key-'))
  const file = join(folder, 'cluster.key')
  writeFileSync(file, 'x'.repeat(32))
  const env = { DMQ_BOOTSTRAP: cluster.metadata[0]!.url, CLUSTER_KEY_FILE: file, CLUSTER_KEY: undefined }
  const { err } = await runCommand(['quorum'], { env })
  rmSync(folder, { recursive: true })
  assert.match(
    err,
    /UNAUTHENTICATED: the proof of the cluster key is wrong.* --cluster-key-file or CLUSTER_KEY_FILE/,
  )
})

test('a node whose port is taken ends with one line; a storage node leaves the proof of its last clean stop', async t => {
  const taken = createServer().listen(0, 'localhost')
  t.after(() => taken.close())
  await once(taken, 'listening')
  const { port } = taken.address() as { port: number }
  const folder = mkdtempSync(join(tmpdir(), 'dmq-port-'))
  const services = join(folder, 'services.json')
  const entry = (id: number) => ({ id, url: `http://localhost:${id}` })
  writeFileSync(services, JSON.stringify({ metadataServices: [entry(1)], storageServices: [entry(101)] }))
  const proof = join(folder, 'storage-101', 'clean-stop.json')
  mkdirSync(dirname(proof))
  writeFileSync(proof, '{"brokerEpoch":7}')
  for (const [kind, id] of [
    ['metadata', '1'],
    ['storage', '101'],
  ] as const) {
    const where = ['--services', services, '--data-dir', join(folder, `${kind}-${id}`), '--port', `${port}`]
    const { code, err } = await run(kind, '--node-id', id, ...where)
    assert.deepEqual(
      [code, err],
      [1, `dmq: port ${port} on localhost is in use by another process; stop it, or choose another port\n`],
    )
  }
  assert.equal(readFileSync(proof, 'utf8'), '{"brokerEpoch":7}')
  taken.close()
  rmSync(folder, { recursive: true, force: true })
})

test('brokers are asked of the controller, whichever node is named: only it hears heartbeats', async () => {
  const { url: leads } = await cluster.controller()
  const { url } = cluster.metadata.find(node => node.url !== leads)!
  const { lastHeartbeatAt } = JSON.parse((await run('broker', 'describe', '101', '--json', '-b', url)).out)
  assert.equal(typeof lastHeartbeatAt, 'number')
  const [listed] = JSON.parse((await run('broker', 'list', '--json', '-b', url)).out)
  assert.equal(typeof listed.lastHeartbeatAt, 'number')
})

test('without a controller brokers are shown as another node knows them, and that is said', async () => {
  const [last, ...others] = cluster.metadata
  await Promise.all(others.map(node => node.end('SIGKILL')))
  await until('no controller', async () => (await cluster.readAt(last!, '/controller')).status === 503)
  const args = ['broker', 'list', '-b', last!.url, '--timeout', '300']
  const { code, out, err } = await run(...args)
  assert.deepEqual([code, /^ +101 +localhost:\d+ /m.test(out)], [0, true])
  assert.match(err, /^dmq: no controller answers: this is what another metadata node knows/)
  assert.equal(JSON.parse((await run(...args, '--json')).err).note.code, 'NO_CONTROLLER')

  const described = await run('broker', 'describe', '101', '-b', last!.url, '--timeout', '300')
  assert.match(described.out, /^last heartbeat +not known: a controller knows of those it has heard itself$/m)

  const created = await run('topic', 'create', 'late', '--timeout', '300')
  assert.match(created.err, /^dmq: NO_CONTROLLER: /)
  const quorum = await run('quorum', '--timeout', '300')
  const { id } = last!.entry
  assert.equal(quorum.code, 0, quorum.err)
  assert.match(
    quorum.err,
    new RegExp(`^dmq: no controller answers: this is what metadata node ${id} has in its log`),
  )
  assert.match(quorum.out, new RegExp(`^ +${id} +(CANDIDATE|FOLLOWER) +- +- `, 'm'))
  for (const { entry } of others) assert.match(quorum.out, new RegExp(`^ +${entry.id} +- +- +- `, 'm'))
  for (const node of others) node.start()
  await cluster.ready()
})

test('a voter that is not there is UNREACHABLE, and nothing is known of it in a term in which it was not heard', async () => {
  const controller = await cluster.controller()
  const [gone, stays] = cluster.metadata.filter(node => node !== controller)
  await gone!.end('SIGKILL')
  await cluster.dmq('quorum', 'transfer', String(stays!.entry.id))
  // Either of the others may lead by then. Its term began after the node was gone.
  const row = (id: number, rest: string): string => ` +${id} +${rest}\\n`
  const silent = row(gone!.entry.id, 'UNREACHABLE +- +- +- +\\S+')
  const there = [stays!, controller].map(({ entry }) =>
    row(entry.id, '(LEADER|FOLLOWER) +\\d+ +0 +\\d+ +\\S+'),
  )
  await until('it is silent, and the others are known', async () => {
    const text = await cluster.dmq('quorum')
    return [silent, ...there].every(expected => new RegExp(`^${expected}`, 'm').test(text))
  })
  gone!.start()
  await cluster.ready()
})

test('a write finds the new controller while a failover is under way', async () => {
  const controller = await cluster.controller()
  await controller.end('SIGKILL')
  const created = await run('topic', 'create', 'during-failover', '--timeout', '120000')
  assert.equal(created.code, 0, created.err)
  controller.start()
  await cluster.ready()
})

test('nobody at home: the command gives up after --timeout', async () => {
  const begun = performance.now()
  // As a process: this is also the test that a failure reaches the shell.
  const result = await startDmq('http://localhost:1', ['cluster', '--timeout', '300']).ended
  assert.equal(result.code, 1)
  assert.match(result.err, /^dmq: UNREACHABLE: no answer from http:\/\/localhost:1 .*tried for 300 ms\)\n$/)
  assert.ok(performance.now() - begun < 60_000)
})

test('the log of a stopped node is printed as JSON lines; that of a running one is refused', async () => {
  const [node] = cluster.metadata
  const busy = await run('log', 'dump', node!.folder)
  assert.equal(busy.code, 1)
  assert.match(busy.err, /the folder is in use by process \d+/)
  await node!.end('SIGTERM')
  const { out, code, err } = await run('log', 'dump', node!.folder)
  assert.equal(code, 0, err)
  const lines = out
    .trim()
    .split('\n')
    .map(line => JSON.parse(line))
  const types = lines.map(line => line.commandType ?? 'state')
  assert.deepEqual([types[0], types[1], types.at(-1)], ['FoundClusterCommand', 'NoOpCommand', 'state'])
  assert.equal(lines[types.indexOf('RegisterBrokerCommand')].command.brokerId, 101)
  node!.start()
  await cluster.ready()
})

/** Returns the process id of a node that another process runs. */
function childOf(parent: number, kind: string): number | null {
  const rows = execFileSync('ps', ['-eo', 'pid=,ppid=,args='], { encoding: 'utf8' }).split('\n')
  const row = rows
    .map(text => /^ *(\d+) +(\d+) (.*)$/.exec(text))
    .find(found => {
      return found !== null && Number(found[2]) === parent && found[3]!.includes(` ${kind} --node-id `)
    })
  return row == null ? null : Number(row[1])
}

test('dmq up runs a cluster, keeps its data, names ports in use, and ends with its supervisor', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-up-'))
  const [port, storagePort, kafkaPort] = await freePorts(3)
  const taken = createServer().listen(port, 'localhost')
  const started: ChildProcess[] = []
  // If the test fails in between, nothing that it started keeps this process from ending.
  t.after(() => {
    taken.close()
    for (const child of started) child.kill('SIGKILL')
  })
  await once(taken, 'listening')
  const args = [
    'up',
    '--metadata',
    '1',
    '--storage',
    '1',
    '--folder',
    folder,
    '--storage-port',
    String(storagePort),
    '--kafka-port',
    String(kafkaPort),
  ]
  const mistaken = await run(...args, '--metadata-port', String(port), '--mirror', 'mysql://root@db/dmq')
  assert.equal(mistaken.code, 1, mistaken.err)
  assert.match(mistaken.err, /^dmq: the mirror is "sqlite:PATH" or "postgres:\/\/…"; "mysql:…" was given\n$/)
  const refused = await run(...args, '--metadata-port', String(port))
  assert.equal(refused.code, 1)
  assert.match(refused.err, /ports? .* in use by another process/)
  taken.close()
  const twice = await run(...args, '--metadata-port', String(kafkaPort))
  assert.equal(twice.code, 1)
  assert.match(twice.err, new RegExp(`port ${kafkaPort} would be used twice`))

  const url = `http://localhost:${port}`
  const file = join(folder, 'mirror.db')
  let errors = ''
  const start = async () => {
    const more = ['--metadata-port', String(port), '--mirror', `sqlite:${file}`]
    const child = spawn(process.execPath, [dmq, ...args, ...more], {
      env: { ...process.env, METADATA_FIRST_VERSION: '5' },
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    errors = ''
    child.stderr.on('data', chunk => {
      errors += chunk
    })
    started.push(child)
    let out = ''
    child.stdout.on('data', chunk => {
      out += chunk
    })
    await until('the welcome', async () => out.includes('Things to try'))
    const key = join(folder, 'cluster.key')
    assert.ok(out.includes(`     export DMQ_BOOTSTRAP=${url} CLUSTER_KEY_FILE=${key}    # first\n`), out)
    return child
  }
  const first = await start()
  const [level] = (await ask('GET', `${url}/api/v1/metadata/features`)).body.features
  assert.equal(level.finalized, level.supported.max, 'a cluster at an older level is raised')
  assert.equal(
    (
      await ask('POST', `${url}/api/v1/metadata/topics`, {
        topicName: 'kept',
        numPartitions: 1,
        replicationFactor: 1,
      })
    ).status,
    201,
  )
  await until('the topic is in the mirror', async () => {
    if (!existsSync(file)) return false
    const database = new DatabaseSync(file, { readOnly: true, timeout: 5_000 })
    try {
      // The database file exists before its tables do.
      const hasTables = database.prepare("SELECT 1 FROM sqlite_master WHERE name = 'topics'").all().length > 0
      return hasTables && database.prepare('SELECT topic FROM topics').all().length === 1
    } finally {
      database.close()
    }
  })
  const storage = await until('the storage node', async () => childOf(first.pid!, 'storage'))
  process.kill(storage, 'SIGKILL')
  const line = await until(
    'how it is started again',
    async () => /^ {2}node \S+dmq.mjs (storage .*)$/m.exec(errors)?.[1],
  )
  const again = spawn(process.execPath, [dmq, ...line.split(' ')], { stdio: 'ignore' })
  started.push(again)
  await until('it is back', async () => {
    const health = await ask('GET', `http://localhost:${storagePort}/health/ready`)
    return health.status === 200
  })
  const stopped = once(again, 'exit')
  again.kill('SIGTERM')
  await stopped
  const over = once(first, 'exit')
  first.kill('SIGINT')
  assert.deepEqual((await over)[0], 0)
  const second = await start()
  const kept = await until('the kept topic is led again', async () => {
    const { body } = await ask('GET', `${url}/api/v1/metadata/topics/kept/partitions/0`)
    return body?.leader === 101 ? body : null
  })
  assert.deepEqual(kept.isr, [101])
  second.kill('SIGKILL')
  for (const each of [port, storagePort])
    await until(
      'no node outlives its supervisor',
      async () => (await ask('GET', `http://localhost:${each}/health/live`)).status === 0,
    )
  rmSync(folder, { recursive: true, force: true })
})

test('a start with a mistake in its configuration ends with one clear line', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-config-'))
  const services = join(folder, 'services.json')
  writeFileSync(
    services,
    JSON.stringify({ metadataServices: [{ id: 1, url: 'http://localhost:1' }], storageServices: [] }),
  )
  const cases: [string[], RegExp][] = [
    [['--services', join(folder, 'none.json'), '--node-id', '1'], /none\.json: cannot be read \(ENOENT/],
    [['--services', services], /which node is this\? Give --node-id/],
    [['--services', services, '--node-id', '2'], /node 2 is not in services\.json/],
    [['--services', services, '--node-id', 'one'], /--node-id: expected a whole number/],
    [
      ['--services', services, '--node-id', '1', '--cluster-size', '3'],
      /kraft\.cluster-size is 3, but services\.json has 1/,
    ],
    [
      ['--services', services, '--node-id', '1', '--cluster-key', CLUSTER_KEY],
      /--cluster-key is a secret.* CLUSTER_KEY instead/,
    ],
    [
      ['--services', services, '--node-id', '1', '--mirror', 'postgres://me:secret@db/dmq'],
      /^(?!.*me:secret).*--mirror has a password.* DMQ_MIRROR instead/,
    ],
  ]
  for (const [args, expected] of cases) {
    const { code, err } = await run('metadata', ...args)
    assert.equal(code, 1, args.join(' '))
    assert.match(err, expected)
    assert.equal(err.trim().split('\n').length, 1, err)
  }
  const short = await runWith({ CLUSTER_KEY: 'short' }, 'metadata', '--services', services, '--node-id', '1')
  assert.match(short.err, /at least 16 are needed/)
  rmSync(folder, { recursive: true, force: true })
})
