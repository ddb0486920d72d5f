import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { KAFKA_LIBRARY } from './apache-kafka/kafka.ts'
import type { Program } from './installed.ts'
import { endWithUs } from './server-process.ts'
import { within } from './until.ts'

export const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const
type Codec = (typeof CODECS)[number]
type GroupProtocol = 'classic' | 'consumer'

export type Create = { readonly topic: string; readonly partitions: number }
export type Configure = { readonly topic: string; readonly name: string; readonly value: string }
/** Values for partition 0. */
export type Write = {
  readonly topic: string
  readonly values: readonly string[]
  readonly codec: Codec
  readonly acks: '0' | '1' | 'all'
  readonly idempotent: boolean
}
/** Reads `count` values or more from partition 0, from an offset or a time on (in milliseconds), or from the start. */
export type Read = {
  readonly topic: string
  readonly count: number
  readonly offset?: number
  readonly time?: number
}
/** Joins a group with these configs, which have the names of the Java client. The client is a member until SIGTERM. */
export type Join = { readonly topic: string; readonly config: Readonly<Record<string, any>> }

export const MECHANISMS = ['SCRAM-SHA-256', 'SCRAM-SHA-512', 'PLAIN', 'OAUTHBEARER', 'certificate'] as const
/** With TLS. `ca`, `certificate` and `key` are files. A client that cannot fetch a token from `tokenUrl` takes `token`. */
export type Login = { readonly mechanism: (typeof MECHANISMS)[number] } & Readonly<
  Record<'ca' | 'certificate' | 'key' | 'username' | 'password' | 'tokenUrl' | 'token', string>
>

export type ClientSpec = Program & {
  readonly command: readonly [string, ...string[]]
  readonly codecs: readonly Codec[]
  /** True if it can create, configure and delete topics. */
  readonly hasAdmin: boolean
  /** Set if it creates and deletes topics, but has no calls for their configs. */
  readonly lacksConfigs?: true
  /** Protocols of groups that are tested with it. */
  readonly groups: readonly GroupProtocol[]
  readonly lacksTokens?: true
  /** Set if it has a share consumer. It then answers `work`. */
  readonly hasShareGroups?: true
}

const program = (name: string): string => join(import.meta.dirname, 'clients', name)
const runs = (command: string, ...args: string[]): boolean => spawnSync(command, args).status === 0
const built = (name: string): string => join('.dmq', 'clients', name)

export const CONFLUENT: ClientSpec = {
  name: 'confluent-kafka',
  command: ['python3', program('confluent.py')],
  isInstalled: () => runs('python3', '-c', 'from confluent_kafka import ShareConsumer'),
  codecs: CODECS,
  hasAdmin: true,
  groups: ['classic', 'consumer'],
  hasShareGroups: true,
}

/** Clients, and what they can do. docs/using/clients.md has the same table. `.ci/clients` installs those that package.json does not. */
export const CLIENTS: readonly ClientSpec[] = [
  {
    name: 'kcat',
    command: [process.execPath, program('kcat.ts')],
    isInstalled: () => runs('kcat', '-V'),
    codecs: CODECS,
    hasAdmin: false,
    groups: [],
    lacksTokens: true,
  },
  {
    name: 'kafkajs',
    command: [process.execPath, program('kafkajs.ts')],
    isInstalled: () => true,
    codecs: ['none', 'gzip'],
    hasAdmin: true,
    groups: ['classic'],
  },
  {
    name: '@platformatic/kafka',
    command: [process.execPath, program('platformatic.ts')],
    isInstalled: () => true,
    codecs: CODECS,
    hasAdmin: true,
    groups: ['classic'],
  },
  {
    name: '@confluentinc/kafka-javascript',
    command: [process.execPath, program('confluent-javascript.ts')],
    isInstalled: () => existsSync(built('confluent-javascript/done')),
    codecs: CODECS,
    hasAdmin: true,
    lacksConfigs: true,
    groups: ['classic', 'consumer'],
  },
  CONFLUENT,
  {
    name: 'aiokafka',
    command: ['python3', program('aiokafka_client.py')],
    isInstalled: () => runs('python3', '-c', 'import aiokafka, cramjam'),
    codecs: CODECS,
    hasAdmin: true,
    groups: ['classic'],
  },
  {
    name: 'franz-go',
    command: [built('go/client')],
    isInstalled: () => existsSync(built('go/client')),
    codecs: CODECS,
    hasAdmin: true,
    groups: ['classic'],
    hasShareGroups: true,
  },
  {
    name: "Apache Kafka's Java client",
    command: ['java', '-XX:TieredStopAtLevel=1', '-cp', `${KAFKA_LIBRARY}/*:${built('java')}`, 'Client'],
    isInstalled: () => existsSync(built('java/Client.class')),
    codecs: CODECS,
    hasAdmin: true,
    groups: ['classic', 'consumer'],
    hasShareGroups: true,
  },
]

/**
 * A process with a client that is not ours. Each line that it reads is a call, as `{"do":"topics"}`. It answers with a line, as
 * `{"result":["orders"]}` or `{"failure":"..."}`. A member of a group also says what it owns and reads.
 */
export class ForeignClient {
  readonly process: ChildProcess
  readonly #answers: ((event: any) => void)[] = []
  #log = ''

  constructor(
    { command: [file, ...args] }: Pick<ClientSpec, 'command'>,
    servers: string,
    onEvent?: (event: any) => void,
    login?: Login,
  ) {
    this.process = spawn(file, [...args, servers, ...(login ? [JSON.stringify(login)] : [])])
    endWithUs(this.process)

    this.process.stderr!.on('data', chunk => {
      this.#log += chunk
    })
    createInterface({ input: this.process.stdout! }).on('line', line => {
      const event = JSON.parse(line)
      if ('result' in event || 'failure' in event) this.#answers.shift()!(event)
      else onEvent?.(event)
    })

    this.process.once('close', () => {
      for (const answer of this.#answers) answer({ failure: 'the process has ended' })
    })
  }

  async call(ability: string, options: object = {}): Promise<any> {
    this.process.stdin!.write(`${JSON.stringify({ do: ability, ...options })}\n`)
    const { result, failure } = await within(
      () =>
        `the client answers ${ability} ${JSON.stringify(options).slice(0, 200)}\n${this.#log.slice(-2_000)}`,
      new Promise<any>(resolve => this.#answers.push(resolve)),
    )
    if (failure !== undefined) throw new Error(`${ability}: ${failure}\n${this.#log}`)
    return result
  }

  kill(): void {
    this.process.kill('SIGKILL')
  }
}
