import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { connect } from 'node:tls'
import { CertificateSet, certificatesIn } from 'dmq-wire/io/tls/certificate-set'
import { readTlsFolder } from 'dmq-wire/io/tls/certificates'
import { CertificateFolder } from '../../src/server/certificates/certificate-folder.ts'
import { CertificateWatch } from '../../src/server/security/certificate-watch.ts'
import { MODE_FILE } from '../../src/server/security/kept-mode.ts'
import * as apis from '../harness/kafka/apis.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import type { NodeProcess } from '../harness/node-process.ts'
import { METADATA, SecureCluster } from '../harness/secure-cluster.ts'
import { until } from '../harness/until.ts'
import { FakeClock } from '../unit/metadata-node/consensus/fake-clock.ts'

const DAY_MS = 86_400_000
const home = mkdtempSync(join(tmpdir(), 'dmq-certificates-'))
after(() => rmSync(home, { recursive: true }))
const STORAGE_101 = { name: 'storage-101', hosts: [], nodes: [{ kind: 'storage', id: 101 }] } as const

/** Starts a node that is not to start, and returns what it has said. */
async function refusal(node: NodeProcess, args: readonly string[]): Promise<string> {
  const before = node.ownArgs
  Object.assign(node, { ownArgs: args, output: '' }).start()
  node.ownArgs = before
  await until(
    () => `it ends\n${node.output}`,
    async () => !node.running,
  )
  assert.equal(await node.ended(), 1)
  return node.output
}

test('two fresh installs have no secret in common', async () => {
  const texts: string[] = []
  for (const name of ['one', 'other']) {
    const folder = await new CertificateFolder(join(home, name)).addNodes(STORAGE_101, 1)
    texts.push(...[...readdirSync(folder), '../ca.key'].map(file => readFileSync(join(folder, file), 'utf8')))
  }
  assert.deepEqual([texts.length, new Set(texts).size], [10, 10])
})

test('PEM files work as editors and other tools leave them, and broken ones are named', async () => {
  const folder = await new CertificateFolder(join(home, 'saved')).addNodes(STORAGE_101, 1)
  const { cert, key, ca } = readTlsFolder(folder)
  const savedAs = (change: (text: string) => string | Buffer) => {
    for (const { from, text } of [cert, key, ca!]) writeFileSync(from, change(text))
    return new CertificateSet(readTlsFolder(folder), Date.now(), true).options
  }
  const plain = savedAs(text => text)
  for (const change of [
    (text: string) => `\ufeff${text.replaceAll('\n', '\r\n')}`,
    (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le'),
    (text: string) => `Bag Attributes\n  friendlyName: x\n${text.trim()}`,
    (text: string) => text.replaceAll(/^/gm, '    '),
  ])
    assert.deepEqual(savedAs(change), plain)
  for (const change of [
    () => '',
    (text: string) => text.slice(0, 200),
    (text: string) => text.replace(/\n.{20}/, '\n'),
  ])
    assert.throws(() => savedAs(change), /tls\.crt has (no whole|a damaged) certificate/)
})

test("Java's stores are refused with the command that converts them", () => {
  assert.throws(() => certificatesIn({ from: 'kafka.p12', text: '0' }), /openssl pkcs12 -nodes -in kafka.p12/)
  assert.throws(() => certificatesIn({ from: 'kafka.jks', text: '0' }), /keytool -importkeystore/)
})

test('a certificate that expires while the node runs is logged as an error, once', async () => {
  const clock = new FakeClock()
  const lines: string[] = []
  const watch = new CertificateWatch(clock, (level, event) => void lines.push(`${level} ${event}`))
  watch.add('node', { current: { expiresAt: clock.epoch() + 5_000 }, reload: () => false } as never)
  for (let i = 0; i < 10; i++) await clock.pass(2_000)
  assert.deepEqual(lines, ['warn certificate.expires', 'error certificate.expired'])
})

describe('files of another PKI', {
  skip: spawnSync('openssl', ['version']).status !== 0 && 'openssl is not installed',
}, () => {
  const pki = join(home, 'pki')
  const text = (...names: string[]) => names.map(name => readFileSync(join(pki, name), 'utf8')).join('')
  function make(name: string, issuer: string | null, ...extensions: string[]): void {
    const openssl = (line: string) => execFileSync('openssl', line.split(' '), { cwd: pki, stdio: 'pipe' })
    mkdirSync(pki, { recursive: true })
    writeFileSync(
      join(pki, 'extensions'),
      (extensions.length > 0 ? extensions : ['basicConstraints=CA:TRUE']).join('\n'),
    )
    openssl(`req -new -newkey rsa:2048 -nodes -keyout ${name}.key -subj /O=Example/CN=${name} -out request`)
    const signer =
      issuer === null ? `-signkey ${name}.key` : `-CA ${issuer}.crt -CAkey ${issuer}.key -CAcreateserial`
    openssl(`x509 -req -in request -days 9 -extfile extensions ${signer} -out ${name}.crt`)
  }

  test('are refused where OpenSSL would refuse them, so that no renewal is taken by half', () => {
    mkdirSync(pki, { recursive: true })
    const line = 'req -x509 -newkey rsa:512 -nodes -keyout weak.key -subj /CN=weak -out weak.crt'
    execFileSync('openssl', line.split(' '), { cwd: pki, stdio: 'pipe' })
    const [cert, key] = ['weak.crt', 'weak.key'].map(from => ({ from, text: text(from) }))
    assert.throws(
      () => new CertificateSet({ cert: cert!, key: key!, ca: null }, Date.now(), false),
      /OpenSSL refuses the certificate in weak.crt \(ee key too small\)/,
    )
  })

  test('make a cluster; with a chain in ca.crt only its last issuer is trusted, and not all that the root has issued', async () => {
    make('root', null)
    for (const name of ['ours', 'theirs']) make(name, 'root')
    await using cluster = await SecureCluster.prepare(1, 1)
    const install = (folder: string, name: string, issuer: string) => {
      mkdirSync(folder, { recursive: true })
      const files = {
        'tls.crt': text(`${name}.crt`, `${issuer}.crt`),
        'tls.key': text(`${name}.key`),
        'ca.crt': text('ours.crt', 'root.crt'),
      }
      for (const [file, content] of Object.entries(files)) writeFileSync(join(folder, file), content)
      return folder
    }
    for (const node of cluster.nodes.all) {
      const name = `${node.kind}-${node.entry.id}`
      make(
        name,
        'ours',
        `subjectAltName=DNS:localhost,DNS:${name}.dmq.internal`,
        'extendedKeyUsage=serverAuth,clientAuth',
      )
      install(cluster.tlsDirOf(node), name, 'ours')
      node.ownArgs = ['--secure', '--ssl-client-auth', 'requested', ...cluster.argsOf(node)]
    }
    writeFileSync(cluster.certificates.caFile, text('root.crt'))
    await cluster.nodes.startAll()

    const statuses = []
    for (const issuer of ['ours', 'theirs']) {
      make('ada', issuer, 'extendedKeyUsage=clientAuth')
      const tlsDir = install(join(home, issuer), 'ada', issuer)
      statuses.push(
        await cluster
          .ask(cluster.nodes.metadata[0]!, 'GET', `${METADATA}/topics`, undefined, { tlsDir })
          .then(
            ({ status }) => status,
            () => 'closed',
          ),
      )
    }
    assert.deepEqual(statuses, [200, 'closed'])
    assert.equal(certificatesIn(readTlsFolder(join(home, 'ours')).ca!).length, 2)
  })
})

test('versions and suites of TLS: weak ones are off, and the options hold at both ports', async () => {
  await using cluster = await SecureCluster.start(1, 1)
  const node = cluster.nodes.storage[0]!
  const offers = [
    { maxVersion: 'TLSv1.2', ciphers: 'ECDHE-ECDSA-AES128-SHA' },
    { maxVersion: 'TLSv1.2', ciphers: 'ECDHE-ECDSA-AES128-GCM-SHA256' },
    { minVersion: 'TLSv1.3', ciphers: 'TLS_AES_128_GCM_SHA256' },
    { minVersion: 'TLSv1.3', ciphers: 'TLS_AES_256_GCM_SHA384' },
  ]
  async function isTaken(port: number, offer: object) {
    const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false, ...offer })
    return once(socket, 'secureConnect')
      .then(
        () => true,
        () => false,
      )
      .finally(() => socket.destroy())
  }
  async function assertTaken(expected: boolean[]) {
    for (const port of [node.entry.port, Number(cluster.brokers('SASL_SSL')[0]!.split(':')[1])])
      assert.deepEqual(await Promise.all(offers.map(offer => isTaken(port, offer))), expected)
  }
  await assertTaken([false, true, true, true])

  await node.end('SIGTERM')
  const suites = 'TLS_AES_256_GCM_SHA384,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256'
  node.ownArgs = [...node.ownArgs, '--ssl-enabled-protocols', 'TLSv1.3', '--ssl-cipher-suites', suites]
  node.start()
  await cluster.nodes.ready()
  await assertTaken([false, false, false, true])
  await until('the log says why', async () => node.output.includes('ssl.enabled.protocols'))
})

test('bad files leave the old certificates in force; expiry is told; expired ones stop a start until they are renewed', async () => {
  await using cluster = await SecureCluster.start(1, 1)
  const node = cluster.nodes.storage[0]!
  const folder = cluster.tlsDirOf(node)
  const certs = join(folder, '..')
  const foreign = new CertificateFolder(join(home, 'foreign'))
  const foreignNode = await foreign.addNodes(STORAGE_101, 1, false)
  const stranger = await foreign.addClient('admin', 1)
  const metric = async (name: string) =>
    Number(new RegExp(`^${name}\\S* (.*)`, 'm').exec((await cluster.ask(node, 'GET', '/metrics')).text)![1])
  cpSync(folder, join(home, 'good'), { recursive: true })

  const faults: [RegExp, () => unknown][] = [
    [/ca\.crt cannot be read/, () => rmSync(join(folder, 'ca.crt'))],
    [
      /is not the key of the certificate/,
      () => cpSync(join(foreignNode, 'tls.key'), join(folder, 'tls.key')),
    ],
    [
      /names metadata node 1, and this is/,
      () => cpSync(cluster.tlsDirOf(cluster.nodes.metadata[0]!), folder, { recursive: true }),
    ],
    [
      /has expired/,
      () => new CertificateFolder(certs, Date.now() - 2 * DAY_MS).addNodes(STORAGE_101, 1, false),
    ],
  ]
  for (const [message, spoil] of faults) {
    cpSync(join(home, 'good'), folder, { recursive: true })
    await spoil()
    await until(
      () => `${message}\n${node.output}`,
      async () => node.logged('certificate.reloaded').some(({ msg }) => message.test(msg)),
    )
    assert.equal(await metric('dmq_certificate_files_bad'), 1)
    await assert.rejects(cluster.ask(node, 'GET', '/metrics', undefined, { tlsDir: stranger }))
    await cluster.connect(cluster.admin)
  }

  await cluster.certificates.renew(5)
  await until(
    'it has the new one',
    async () => (await metric('dmq_certificate_expiry_timestamp_seconds')) * 1_000 < Date.now() + 6 * DAY_MS,
  )
  assert.equal(await metric('dmq_certificate_files_bad'), 0)
  await until('explain warns', async () =>
    /CERTIFICATE_EXPIRES/.test(
      (await cluster.dmq(['explain', 'broker', '101', '--json'], cluster.admin)).out,
    ),
  )

  await new CertificateFolder(certs, Date.now() - 2 * DAY_MS).renew(1)
  for (const one of cluster.nodes.all) {
    await one.end('SIGKILL')
    assert.match(await refusal(one, one.ownArgs), /^.*has expired at .* dmq cert renew.*\n$/)
  }
  assert.equal((await cluster.dmq(['cert', 'renew'])).code, 0)
  await cluster.nodes.startAll()
  await cluster.connect(cluster.admin)
})

test('a secure cluster stays so: without its options, without certificates, and after a backup from its open days is restored', async () => {
  await using cluster = await SecureCluster.prepare(1, 1)
  const { nodes } = cluster
  const [controller, storage] = nodes.all as [NodeProcess, NodeProcess]
  for (const node of nodes.all) node.ownArgs = cluster.argsOf(node)
  await nodes.startAll()
  await nodes.dmq('topic', 'create', 'a', '-p', '1', '-r', '1')
  const plain = () => RawClient.connect(cluster.port('PLAINTEXT'))
  const upsertions = [
    {
      name: 'a',
      mechanism: 1,
      iterations: 4_096,
      salt: Buffer.from('salt'),
      saltedPassword: Buffer.alloc(32),
    },
  ]
  const { results } = await (await plain()).ask(apis.alterUserScramCredentials, 0, {
    deletions: [],
    upsertions,
  })
  assert.equal(results[0]!.errorCode, 93, 'what is as good as a password needs TLS')

  await controller.end('SIGTERM')
  assert.match(await refusal(controller, ['--secure', ...controller.ownArgs]), /--secure is for new clusters/)
  const backup = join(home, 'backup')
  cpSync(controller.folder, backup, { recursive: true })
  controller.start()
  await nodes.ready()
  const asNode = ['--tls-dir', cluster.tlsDirOf(controller)]
  for (const line of [
    'user create admin --role admin',
    ...['tls required', 'login required', 'rights enforced'].map(step => `security set ${step} --force`),
  ])
    assert.equal((await cluster.dmq([...line.split(' '), ...asNode])).code, 0, line)
  await cluster.known()

  for (const node of nodes.all.toReversed()) {
    await node.end('SIGTERM')
    assert.match(await refusal(node, []), /requires TLS, and this node has no certificate/)
  }
  const some = [
    '--sasl-oauthbearer-jwks-endpoint-url',
    'https://localhost/keys',
    '--sasl-oauthbearer-expected-issuer',
    'a',
  ]
  assert.match(await refusal(storage, [...storage.ownArgs, ...some]), /OAUTHBEARER needs all of/)
  assert.match(
    (await cluster.dmq(['recover', controller.folder, '--without-copies'])).out,
    /TLS is required, login is required/,
  )

  controller.wipe()
  cpSync(backup, controller.folder, { recursive: true })
  const recover = async () =>
    (await cluster.dmq(['recover', controller.folder, '--without-copies', '--yes'])).out
  assert.match(await recover(), /the recovered cluster is open to everybody/)
  await nodes.startAll()
  await until(
    () => storage.output,
    async () => storage.logged('security.kept').length > 0,
  )
  await assert.rejects((await plain()).ask(apis.metadata, 12, { topics: null } as never), /closed/)

  await controller.end('SIGTERM')
  cpSync(join(storage.folder, MODE_FILE), join(controller.folder, MODE_FILE))
  assert.match(await recover(), /the recovered cluster is guarded/)
  controller.start()
  await nodes.ready()
  assert.equal((await cluster.ask(controller, 'GET', `${METADATA}/topics`, undefined, {})).status, 401)
})
