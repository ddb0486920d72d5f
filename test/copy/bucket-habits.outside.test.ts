// The habits of servers and proxies that SeaweedFS does not have.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import dns from 'node:dns'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, type TestContext, test } from 'node:test'
import { LEASE_MS } from '../../src/clients/cli/copy/copy-ends.ts'
import { type BucketOptions, BucketStore } from '../../src/clients/copy/bucket/bucket-store.ts'
import { FolderSource } from '../../src/clients/copy/folder/folder-source.ts'
import { FolderTarget } from '../../src/clients/copy/folder/folder-target.ts'
import { LockLost } from '../../src/clients/copy/patience.ts'
import { awsSettings } from '../../src/shared/io/aws-settings.ts'
import { nodeClock } from '../../src/shared/io/node-clock.ts'
import { temporaryFile } from '../../src/shared/io/temporary-file.ts'
import { startConnectProxy } from '../harness/connect-proxy.ts'
import { MemoryDisk } from '../harness/disks/memory-disk.ts'
import { backUp, copied, OneTopic, type Scene, saved } from '../unit/clients/copy/scene.ts'
import { OddServer, type Reply, refusal } from './odd-server.ts'

const LOG = 't-0/00000000000000000000.log'
const folder = mkdtempSync(join(tmpdir(), 'dmq-habits-'))
after(() => rmSync(folder, { recursive: true }))

function storeAt(server: OddServer, more: Partial<BucketOptions> = {}) {
  const options = {
    clock: nodeClock,
    owner: `run ${Math.random()}`,
    leaseMs: 360,
    timeoutMs: 120_000,
    tell() {},
    temporaryFile,
  }
  const store = new BucketStore(server.bucket(), { ...options, ...more })
  return Object.assign(store, { [Symbol.asyncDispose]: () => store.close() })
}

async function backUpTo(server: OddServer, source: OneTopic, scene: Scene = {}) {
  await using store = storeAt(server)
  await store.lock()
  const notes: string[] = []
  const tell = (note: string) => void notes.push(note)
  const target = await FolderTarget.open(store, { now: () => 0, tell, fileBytes: 100, inlineFilesMax: 0 })
  return { ...(await copied(source, target, { tell, ...scene })), notes }
}

async function verdictOf(server: OddServer) {
  await using store = storeAt(server)
  return await (await FolderSource.open(store)).verify(() => {})
}

const withValues = (count: number, source = new OneTopic()): OneTopic =>
  Array.from({ length: count }).reduce<OneTopic>(one => one.add(['x'.repeat(60)]), source)

for (const conditions of ['quoted', 'unquoted', 'ignored', 'refused'] as const) {
  test(`conditions are ${conditions}: that is found out, and backups work`, async () => {
    using server = Object.assign(await OddServer.start(), { conditions })
    const bucket = server.bucket()
    assert.equal(await bucket.hasConditions(), conditions.endsWith('quoted'))
    assert.deepEqual([...server.objects.keys()], [])
    bucket.close()
    const source = new OneTopic()
    for (const _ of [1, 2]) assert.deepEqual((await backUpTo(server, withValues(2, source))).faults, [])
    const { records, faults } = await verdictOf(server)
    assert.deepEqual([records, faults], [4, []])
  })

  test(`conditions are ${conditions}: a run that wakes after its lock was taken overwrites nothing`, async () => {
    using server = Object.assign(await OddServer.start(), { conditions })
    await using stale = storeAt(server, {
      leaseMs: 12_000,
      clock: { ...nodeClock, timer: (ms, run) => (ms > 1_000 ? { cancel() {} } : nodeClock.timer(ms, run)) },
    })
    await stale.lock()
    await stale.append(LOG, 0, [Buffer.from('old')])
    await using fresh = storeAt(server)
    await fresh.lock()
    await fresh.append(LOG, 0, [Buffer.from('new and longer')])
    await fresh.sync()
    for (const write of [() => stale.sync(), () => stale.replaceFile(LOG, Buffer.alloc(0))])
      await assert.rejects(write, LockLost)
    assert.equal(`${server.objects.get(LOG)}`, 'new and longer')
  })
}

test('a write whose guard fails after all other bytes have left does not take place', async () => {
  using server = await OddServer.start()
  const bucket = server.bucket()
  await assert.rejects(
    bucket.put('key', Buffer.alloc(300_000), null, async () => assert.fail('too late')),
    /too late/,
  )
  assert.equal(await bucket.get('key'), null)
  bucket.close()
})

test('--follow ends when another run has taken its lock', async () => {
  using server = await OddServer.start()
  const onRound = () => void server.objects.set('lock', Buffer.from('another\n1\n'))
  const mode = { kind: 'follow', signal: new AbortController().signal, onRound } as const
  await assert.rejects(backUpTo(server, withValues(1), { mode }), LockLost)
})

test('one object that is throttled again and again undoes no others', async () => {
  using server = await OddServer.start()
  let refusals = 0
  server.habit = ({ method, key }) =>
    method === 'PUT' && key === LOG && ++refusals < 7 && refusal(503, 'SlowDown')
  assert.deepEqual((await backUpTo(server, withValues(20))).faults, [])
  const uploads = server.seen.filter(
    ({ method, key }) => method === 'PUT' && key.endsWith('.log') && key !== LOG,
  )
  assert.equal(uploads.length, 19)
})

const FOREIGN: Record<string, Reply> = {
  'a page of 404': { status: 404, body: '404 page not found' },
  'a page of 200': { status: 200, body: '<html>Please log in</html>' },
  'a part of the range': {
    status: 206,
    body: 'x',
    headers: { etag: '"a"', 'content-range': 'bytes 0-0/5000' },
  },
  'a page of 502': { status: 502, body: '<html><h1>Bad Gateway</h1></html>' },
}
for (const [name, reply] of Object.entries(FOREIGN))
  test(`${name} from a proxy is neither damage nor success`, async () => {
    using server = await OddServer.start()
    const failing = (method: string) => {
      let count = 0
      server.habit = asked => asked.method === method && asked.key === LOG && ++count < 6 && reply
    }
    if (reply.status !== 206) failing('PUT')
    await backUpTo(server, withValues(2))
    failing('GET')
    const { records, faults } = await verdictOf(server)
    assert.deepEqual([records, faults], [2, []])
  })

test('a server that ignores ranges is read rightly', async () => {
  using server = await OddServer.start()
  server.habit = () => ({ status: 200, body: 'abcdef', headers: { etag: '"a"' } })
  await using store = storeAt(server)
  const part = Buffer.alloc(3)
  assert.deepEqual([await store.read(LOG, 2, part), `${part}`, await store.read(LOG, 5, part)], [3, 'cde', 1])
})

test('archived objects: backups go on, --verify names them, and --skip-damaged gives nothing up', async () => {
  using server = await OddServer.start()
  const source = withValues(2)
  await backUpTo(server, source)
  const old = [...server.objects.keys()].filter(key => key.endsWith('.log'))
  server.habit = ({ method, key }) =>
    method === 'GET' && old.includes(key) && refusal(403, 'InvalidObjectState')
  const { faults, notes } = await backUpTo(server, withValues(1, source))
  assert.deepEqual(faults, [])
  assert.match(notes.join(), /archived objects are not checked.*restore-object/)

  const verdict = await verdictOf(server)
  assert.deepEqual([verdict.records, verdict.faults.length, server.objects.has('damaged.txt')], [1, 2, false])
  await using store = storeAt(server)
  const disk = new MemoryDisk()
  assert.match(
    (await backUp(await FolderSource.open(store), disk, { skipsDamaged: true })).faults.join(),
    /archive class/,
  )
  assert.equal((await saved(disk)).end, 0)
})

test('each refusal is named for what it is', async () => {
  using server = await OddServer.start()
  await using store = storeAt(server, { timeoutMs: 0 })
  for (const [reply, expected] of [
    [refusal(403, 'AccessDenied'), /need s3:ListBucket/],
    [{ status: 403, body: 'blocked' }, /403 has no error code of S3. A proxy/],
    [refusal(403, 'QuotaExceeded'), /bucket is full/],
    [refusal(403, 'SecondLevelDomainForbidden'), /addressing_style virtual/],
    [refusal(403, 'AccountProblem'), /AccountProblem: no$/],
    [refusal(404, 'NoSuchBucket'), /Create the bucket/],
  ] as const) {
    server.habit = () => reply
    await assert.rejects(store.readFile('copy.json'), expected)
  }
})

function withEnvironment(t: TestContext, values: Record<string, string>): void {
  const before = { ...process.env }
  Object.assign(process.env, values)
  t.after(() => {
    for (const name of Object.keys(values))
      if (name in before) process.env[name] = before[name]
      else delete process.env[name]
  })
}

function file(name: string, text: string): string {
  writeFileSync(join(folder, name), text)
  return join(folder, name)
}

test('settings: a profile gives the host name, keys of the environment come first, and a redirect gives the region', async t => {
  const config =
    '\uFEFF[default]\r\nregion=other\r\n[profile ours]\r\ns3 =\r\n  addressing_style = virtual\r\nregion = us-west-2\r\n'
  withEnvironment(t, {
    AWS_PROFILE: 'ours',
    AWS_REGION: '',
    AWS_DEFAULT_REGION: '',
    AWS_CONFIG_FILE: file('config', config),
    AWS_SHARED_CREDENTIALS_FILE: file(
      'keys',
      '[ours]\naws_access_key_id=wrong\naws_secret_access_key=wrong\n',
    ),
  })
  const { lookup } = dns
  t.mock.method(dns, 'lookup', (_: string, ...rest: [never]) => lookup('127.0.0.1', ...rest))
  using server = await OddServer.start()
  const moved = refusal(301, 'PermanentRedirect', { 'x-amz-bucket-region': 'eu-west-1' })
  server.habit = ({ request }) => !request.headers.authorization!.includes('/eu-west-1/') && moved
  const bucket = server.bucket(`http://localhost:${server.port}`)
  assert.equal(await bucket.put('key', Buffer.from('a'), null), true)
  bucket.close()
  const { host, authorization } = server.seen[0]!.request.headers
  assert.equal(host, `backups.localhost:${server.port}`)
  assert.match(authorization!, /Credential=tests\/\d+\/us-west-2\//)
  assert.throws(
    () => awsSettings({ AWS_CONFIG_FILE: file('odd', '[default]\ns3=\n addressing_style=host') }),
    /"host"; expected auto/,
  )
})

test('settings: an unknown authority is named, and AWS_CA_BUNDLE gives it; also for large uploads, and through HTTPS_PROXY', async t => {
  const [key, cert] = [join(folder, 'key.pem'), join(folder, 'cert.pem')]
  const words =
    'req -x509 -newkey rsa:2048 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1,DNS:bucket.test'.split(
      ' ',
    )
  execFileSync('openssl', [...words, '-keyout', key, '-out', cert], { stdio: 'ignore' })
  using server = await OddServer.start({ key: readFileSync(key, 'utf8'), cert: readFileSync(cert, 'utf8') })
  const read = () => server.bucket(`https://127.0.0.1:${server.port}`).get('none')
  await assert.rejects(read, /Set AWS_CA_BUNDLE/)
  withEnvironment(t, { AWS_CA_BUNDLE: cert })
  assert.equal(await read(), null)
  // The SDK sends bodies of 2 MB and more in another way.
  const large = Buffer.alloc(3 * 2 ** 20, 7)
  assert.ok(await server.bucket(`https://127.0.0.1:${server.port}`).put('direct', large, null))

  using proxy = await startConnectProxy()
  withEnvironment(t, { https_proxy: proxy.url, no_proxy: 'other.test' })
  const behind = (host: string) => server.bucket(`https://${host}:${server.port}`)
  assert.ok(await behind('bucket.test').put('proxied', large, null))
  assert.ok((await behind('bucket.test').get('proxied'))!.content.equals(large))
  assert.deepEqual(new Set(proxy.targets), new Set([`bucket.test:${server.port}`]))
  await assert.rejects(behind('wrong.test').get('none'), /does not match certificate's altnames/)
  process.env.https_proxy = proxy.urlWithoutLogin
  await assert.rejects(
    behind('bucket.test').get('none'),
    /does not connect to bucket.test:\d+: it answers 407/,
  )
})

test('the lock is written 300 times in an hour, and a run of 0.4 sees one of those in its 15 s', async () => {
  using server = await OddServer.start()
  let timer = Promise.withResolvers<{ ms: number; fire: () => unknown }>()
  const clock = {
    ...nodeClock,
    timer(ms: number, fire: () => unknown) {
      timer.resolve({ ms, fire })
      return { cancel() {} }
    },
  }
  await using store = storeAt(server, { clock, leaseMs: LEASE_MS })
  await store.lock()
  server.seen.length = 0
  for (let passedMs = 0; passedMs < 3_600_000; await timer.promise) {
    const { ms, fire } = await timer.promise
    assert.ok(ms < 15_000)
    passedMs += ms
    timer = Promise.withResolvers()
    fire()
  }
  assert.equal(server.seen.filter(({ method, key }) => method === 'PUT' && key.endsWith('lock')).length, 300)
})
