// A secure cluster of a release: its certificates, users, roles, ACLs and a saved login. Its Raft log is in SQLite.

import 'reflect-metadata'
import assert from 'node:assert/strict'
import { createPrivateKey } from 'node:crypto'
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as x509 from '@peculiar/x509'
import { ACCESS_CAN_BE_REVOKED } from '../../../src/shared/metadata/features.ts'
import { runCommand } from '../../harness/cli.ts'
import { RawClient } from '../../harness/kafka/raw-client.ts'
import { logIn } from '../../harness/kafka/sasl-client.ts'
import { CLUSTER_KEY } from '../../harness/program.ts'
import { SecureCluster } from '../../harness/secure-cluster.ts'
import { until } from '../../harness/until.ts'
import { environmentOf, type Release } from './scene.ts'

const CURVE = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' }
const PASSWORD = 'a password that a person chose'

export class Logins {
  readonly cluster: SecureCluster
  readonly #release: Release

  static async prepare(release: Release): Promise<Logins> {
    return new Logins(await SecureCluster.prepare(1, 1), release)
  }

  private constructor(cluster: SecureCluster, release: Release) {
    this.cluster = cluster
    this.#release = release
    rmSync(this.#path('certs'), { recursive: true })
    for (const node of cluster.nodes.all) {
      const store = node.kind === 'metadata' ? ['--log-store', 'sqlite:raft.db'] : []
      node.ownArgs = ['--secure', ...cluster.argsOf(node, ['SASL_SSL']), ...store]
      node.env = environmentOf(release)
    }
  }

  #path(...names: string[]): string {
    return join(this.cluster.nodes.home, ...names)
  }

  #run(args: readonly string[], more: NodeJS.ProcessEnv = {}) {
    const { home, metadata } = this.cluster.nodes
    const env = {
      ...environmentOf(this.#release),
      CLUSTER_KEY,
      DMQ_BOOTSTRAP: metadata[0]!.url,
      DMQ_LOGIN_FILE: this.#path('login.json'),
      ...more,
    }
    return runCommand(args, { env, cwd: home, program: this.#release.program })
  }

  async #dmq(...args: string[]): Promise<string> {
    const { code, out, err } = await this.#run(args)
    assert.equal(code, 0, `dmq ${args.join(' ')}: ${out}${err}`)
    return out
  }

  async start(): Promise<void> {
    await this.cluster.nodes.startAll(this.#release.program)
  }

  /** The saved login must serve for that, while the storage node waits. */
  async startAndRaise(): Promise<void> {
    const { nodes } = this.cluster
    for (const node of nodes.all) node.start()
    await until('the level is raised', async () => (await this.#run(['features', 'upgrade'])).code === 0)
    await nodes.ready()
  }

  async write(): Promise<void> {
    await this.#dmq('cert', 'create', '--services', 'services.json')
    for (const user of ['robot', 'stolen']) await this.#dmq('cert', 'client', user)
    for (const key of globSync(this.#path('certs', '**', 'cluster.key'))) rmSync(key)
    await prolong(this.#path('certs'))
    await this.start()

    writeFileSync(this.#path('password'), PASSWORD)
    const password = ['--password-file', 'password']
    await this.#dmq('user', 'create', 'ada', '--role', 'admin', ...password, '--tls-dir', 'certs/metadata-1')
    await this.#dmq('login', 'ada', ...password, '--ca-file', 'certs/ca.crt')
    const { secret } = JSON.parse(
      await this.#dmq('user', 'create', 'billing', '--produce', 'bills', '--json'),
    )
    writeFileSync(this.#path('secret'), secret)
    await this.#dmq('role', 'create', 'analysts', '--consume', 'orders*')
    await this.#dmq('acl', 'add', 'billing', '--topic', 'payroll', '--operation', 'read', '--deny')
    for (const user of ['robot', 'stolen'])
      await this.#dmq('user', 'create', user, '--no-secret', '--role', 'viewer', '--role', 'analysts')
    if (this.#release.level < ACCESS_CAN_BE_REVOKED) return
    await this.#dmq('security', 'revoke', 'certs/user-stolen/tls.crt')
    await this.#dmq('user', 'create', 'gone')
    await this.#dmq('user', 'disable', 'gone')
    await until('the audit log has that', async () => /gone/.test((await this.#run(['audit', '--json'])).out))
  }

  /** A saved login names the port of its cluster and the path of its CA, which differ in each run. */
  moveLogin(): void {
    const saved = readFileSync(this.#path('login.json'), 'utf8')
      .replaceAll(/localhost:\d+/g, `localhost:${this.cluster.nodes.metadata[0]!.port}`)
      .replaceAll(/[^"]*ca\.crt/g, this.cluster.certificates.caFile)
    writeFileSync(this.#path('login.json'), saved)
  }

  /** Commands use the saved login. */
  async read(): Promise<unknown> {
    const json = async (...args: string[]) => JSON.parse(await this.#dmq(...args, '--json'))
    const { nodes, ca } = this.cluster
    const statusOf = async (asker: object): Promise<number> =>
      (await this.cluster.ask(nodes.metadata[0]!, 'GET', '/api/v1/metadata/topics', undefined, asker)).status
    const client = await RawClient.connect(this.cluster.port('SASL_SSL'), { ca })
    const secret = readFileSync(this.#path('secret'), 'utf8')
    const scram = await logIn(client, { mechanism: 'SCRAM-SHA-512', username: 'billing', password: secret })
    client.close()
    const hasAudit = this.#release.level >= ACCESS_CAN_BE_REVOKED
    return {
      users: await json('user', 'list'),
      acls: await json('acl', 'list'),
      certificates: (await this.#dmq('cert', 'list')).match(/(metadata|storage|user)-\w+/g),
      logins: {
        scram: scram.errorCode,
        password: await statusOf({ user: { username: 'ada', password: PASSWORD } }),
        certificate: await statusOf({ tlsDir: this.#path('certs', 'user-robot') }),
        stolenCertificate: await statusOf({ tlsDir: this.#path('certs', 'user-stolen') }),
        none: await statusOf({}),
      },
      audit: hasAudit ? (await this.#dmq('audit', '--json', '--timeout', '2m')).split('\n').slice(0, 3) : [],
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster[Symbol.asyncDispose]()
  }
}

/** Signs each certificate again, unchanged but for its end. TLS goes by the real date, and a CA of `dmq cert` ends after ten years. */
async function prolong(folder: string): Promise<void> {
  const der = createPrivateKey(readFileSync(join(folder, 'ca.key'))).export({ type: 'pkcs8', format: 'der' })
  const signingKey = await crypto.subtle.importKey('pkcs8', der, CURVE, false, ['sign'])
  const prolonged = new Map<string, string>()
  for (const file of globSync(join(folder, '**', '*.crt'))) {
    const pem = readFileSync(file, 'utf8')
    const old = new x509.X509Certificate(pem)
    const certificate = await x509.X509CertificateGenerator.create({
      serialNumber: old.serialNumber,
      subject: old.subjectName,
      issuer: old.issuerName,
      publicKey: old.publicKey,
      extensions: old.extensions,
      notBefore: old.notBefore,
      notAfter: new Date('2199-01-01'),
      signingKey,
      signingAlgorithm: CURVE,
    })
    // All copies of the CA's certificate must stay equal, and no two signatures are.
    if (!prolonged.has(pem)) prolonged.set(pem, `${certificate.toString('pem')}\n`)
    writeFileSync(file, prolonged.get(pem)!)
  }
}
