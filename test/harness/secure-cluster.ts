import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { type Agent, request } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { CertificateFolder } from '../../src/server/certificates/certificate-folder.ts'
import { ClusterKey } from '../../src/shared/io/cluster-key.ts'
import type { Application } from '../../src/shared/security/application-acls.ts'
import { applicationAcls } from '../../src/shared/security/application-acls.ts'
import { claimsOf } from '../../src/shared/security/node-claim.ts'
import { type Run, runCommand } from './cli.ts'
import { Cluster } from './cluster.ts'
import { RawClient } from './kafka/raw-client.ts'
import { logIn, type User } from './kafka/sasl-client.ts'
import { parseAnswer } from './misspelt.ts'
import type { NodeProcess } from './node-process.ts'
import { freePorts } from './ports.ts'
import { CLUSTER_KEY } from './program.ts'
import { until } from './until.ts'

export const METADATA = '/api/v1/metadata'
export const LISTENERS = ['SASL_SSL', 'SSL', 'SASL_PLAINTEXT', 'PLAINTEXT'] as const
export type ListenerName = (typeof LISTENERS)[number]

export type Answer = { status: number; body: any; text: string; headers: Record<string, any> }
/** Who asks: a user with its secret, headers, and the folder of a certificate. Without `agent`, each request has its own handshake. */
export type Asker = { user?: User; headers?: Record<string, string>; tlsDir?: string; agent?: Agent }

export function pemIn(folder: string): { cert: Buffer; key: Buffer } {
  return { cert: readFileSync(join(folder, 'tls.crt')), key: readFileSync(join(folder, 'tls.key')) }
}

/** Makes a CA, and a certificate for each node in `certs/KIND-ID`. */
export async function issueCertificates({ home, all }: Cluster): Promise<CertificateFolder> {
  const folder = new CertificateFolder(join(home, 'certs'))
  for (const { kind, entry } of all)
    await folder.addNodes(
      { name: `${kind}-${entry.id}`, hosts: [], nodes: [{ kind, id: entry.id }] },
      365,
      false,
    )
  return folder
}

/** Real processes with certificates, and a listener of each protocol. */
export class SecureCluster {
  readonly nodes: Cluster
  readonly certificates: CertificateFolder
  readonly #ports: number[]
  admin!: User

  /** Starts nothing yet. */
  static async prepare(metadata: number, storage: number): Promise<SecureCluster> {
    const cluster = new SecureCluster(
      await Cluster.prepare({ metadata, storage }),
      await freePorts(storage * LISTENERS.length),
    )
    await issueCertificates(cluster.nodes)
    return cluster
  }

  /** `args`: for storage nodes. */
  static async start(
    metadata: number,
    storage: number,
    args: readonly string[] = [],
    metadataArgs: readonly string[] = [],
  ): Promise<SecureCluster> {
    const cluster = await SecureCluster.prepare(metadata, storage)
    await cluster.startSecure(args, metadataArgs)
    return cluster
  }

  private constructor(nodes: Cluster, ports: number[]) {
    this.nodes = nodes
    this.#ports = ports
    this.certificates = new CertificateFolder(join(nodes.home, 'certs'))
  }

  /** Starts the nodes, and makes the administrator. */
  async startSecure(args: readonly string[], metadataArgs: readonly string[]): Promise<void> {
    for (const node of this.nodes.all)
      node.ownArgs = ['--secure', ...this.argsOf(node), ...(node.kind === 'storage' ? args : metadataArgs)]
    await this.nodes.startAll()
    const made = await this.dmq([
      'user',
      'create',
      'admin',
      '--role',
      'admin',
      '--json',
      '--tls-dir',
      this.tlsDirOf(this.nodes.metadata[0]!),
    ])
    assert.equal(made.code, 0, made.err)
    this.admin = { mechanism: 'SCRAM-SHA-512', username: 'admin', password: JSON.parse(made.out).secret }
    await this.known()
  }

  argsOf(node: NodeProcess, names: readonly ListenerName[] = LISTENERS, hasCertificate = true): string[] {
    const tls = hasCertificate ? ['--tls-dir', this.tlsDirOf(node)] : []
    if (node.kind === 'metadata') return tls
    const listeners = names.map(
      name => `${name}://localhost:${this.port(name, this.nodes.storage.indexOf(node))}`,
    )
    return [
      ...tls,
      '--listeners',
      listeners.join(),
      '--group-initial-rebalance-delay-ms',
      '0',
      '--group-heartbeat-interval-ms',
      '200',
    ]
  }

  tlsDirOf({ kind, entry }: NodeProcess): string {
    return join(this.nodes.home, 'certs', `${kind}-${entry.id}`)
  }

  get ca(): string {
    return readFileSync(this.certificates.caFile, 'utf8')
  }

  port(listener: ListenerName, broker = 0): number {
    return this.#ports[broker * LISTENERS.length + LISTENERS.indexOf(listener)]!
  }

  brokers(listener: ListenerName): string[] {
    return this.nodes.storage.map((_, i) => `localhost:${this.port(listener, i)}`)
  }

  /** Sends a request with TLS. */
  ask(
    node: NodeProcess,
    method: string,
    path: string,
    body?: unknown,
    { user, headers, tlsDir, agent }: Asker = { user: this.admin },
  ): Promise<Answer> {
    const sent = body === undefined ? undefined : JSON.stringify(body)
    const all = {
      ...(sent === undefined
        ? {}
        : { 'content-type': 'application/json', 'content-length': Buffer.byteLength(sent) }),
      ...(user === undefined ? {} : { authorization: `Basic ${btoa(`${user.username}:${user.password}`)}` }),
      ...headers,
    }
    const options = {
      host: 'localhost',
      servername: 'localhost',
      port: node.entry.port,
      method,
      path,
      headers: all,
      ca: this.ca,
      agent: agent ?? false,
      ...(tlsDir && pemIn(tlsDir)),
    }
    return new Promise((resolve, reject) => {
      request(options, async response => {
        const isEndless = response.headers['content-type'] === 'text/event-stream'
        const content = await text(isEndless ? response.take(1) : response)
        const isJson = response.headers['content-type']?.startsWith('application/json')
        resolve({
          status: response.statusCode!,
          text: content,
          body: isJson ? parseAnswer(content) : null,
          headers: response.headers,
        })
      })
        .on('error', reject)
        .end(sent)
    })
  }

  /** Returns how a node asks, with the certificate of `holder`. */
  asNode(
    holder: NodeProcess,
    method: string,
    path: string,
    claimed = { kind: holder.kind, id: holder.entry.id },
    onBehalfOf?: object,
  ): Asker {
    const headers = claimsOf(claimed, new ClusterKey(CLUSTER_KEY))(
      method,
      new URL(path, 'https://node'),
      onBehalfOf && JSON.stringify(onBehalfOf),
    )
    return { headers, tlsDir: this.tlsDirOf(holder) }
  }

  /** Makes a change as the administrator. Resolves when every node knows it. */
  async change(method: string, path: string, body?: unknown): Promise<any> {
    const answer = await until(`${method} ${path} reaches a controller`, async () => {
      const one = await this.ask(this.nodes.metadata[0]!, method, METADATA + path, body, {
        user: this.admin,
        headers: { prefer: 'forward' },
      })
      return one.status !== 503 && one
    })
    assert.ok(answer.status < 300, answer.text)
    await this.known()
    return answer.body
  }

  /** Resolves when all nodes that run have the same metadata. */
  async known(): Promise<void> {
    await until('all nodes have the same metadata', async () => {
      const running = this.nodes.all.filter(node => node.running)
      const answers = await Promise.all(
        running.map(({ url }) => fetch(`${url}/health/live`, { method: 'HEAD' })),
      )
      return new Set(answers.map(({ headers }) => headers.get('x-metadata-version'))).size === 1
    })
  }

  async user(username: string, application: Application = {}, more: object = {}): Promise<User> {
    const { secret } = await this.change('POST', '/security/users', {
      name: username,
      acls: applicationAcls(`User:${username}`, application),
      ...more,
    })
    return { mechanism: 'SCRAM-SHA-256', username, password: secret }
  }

  topic(topicName: string, numPartitions = 1): Promise<any> {
    return this.change('POST', '/topics', {
      topicName,
      assignments: Array.from({ length: numPartitions }, () =>
        this.nodes.storage.map(({ entry }) => entry.id),
      ),
    })
  }

  /** Opens a connection, and logs in if there is a user. */
  async connect(user?: User, broker = 0): Promise<RawClient> {
    const client = await RawClient.connect(this.port('SASL_SSL', broker), { ca: this.ca })
    if (user !== undefined) assert.equal((await logIn(client, user)).errorCode, 0)
    return client
  }

  /** Runs a command with the cluster key, as `user` if there is one. */
  dmq(args: readonly string[], user?: User, more: NodeJS.ProcessEnv = {}, input = ''): Promise<Run> {
    const env = {
      CLUSTER_KEY,
      DMQ_BOOTSTRAP: this.nodes.metadata.map(({ url }) => url).join(),
      DMQ_LOGIN_FILE: join(this.nodes.home, 'login.json'),
      ...(user && {
        DMQ_USER: user.username,
        DMQ_PASSWORD: user.password,
        DMQ_CA_FILE: this.certificates.caFile,
      }),
      ...more,
    }
    return runCommand(args, { env, input, cwd: this.nodes.home })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.nodes[Symbol.asyncDispose]()
  }
}
