import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { connect as connectTls } from 'node:tls'
import { Kafka, logLevel } from 'kafkajs'
import { Hosts } from '../harness/hosts.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { until } from '../harness/until.ts'
import { output, scratch } from './tools.ts'

export type Login = { readonly username: string; readonly password: string; readonly caFile: string }

/** A process on one of the machines. */
export class Running extends ServerProcess {
  readonly #command: readonly string[]
  readonly #env: NodeJS.ProcessEnv

  constructor(name: string, command: readonly string[], env: NodeJS.ProcessEnv) {
    super(name)
    this.#command = command
    this.#env = env
    this.start()
  }

  start(): void {
    this.spawn(this.#command, { env: this.#env, stdio: ['ignore', 'pipe', 'pipe'], detached: true })
  }

  /** Kills it and its children, as the end of a container does. */
  async kill(): Promise<void> {
    if (this.running) process.kill(-this.pid, 'SIGKILL')
    await this.ended()
    // A child closes its output before it gives up its lock.
    const threads = () =>
      output('ps', ['-eL', '-o', 'pgid=,state='])
        .split('\n')
        .map(line => line.trim())
    await until(
      'its children have ended',
      async () => !threads().some(line => new RegExp(`^${this.pid} +[^Z ]`).test(line)),
    )
  }
}

/** Machines with addresses and host names of their own, and names that the test gives and takes. */
export class Network {
  readonly #hosts: Hosts
  readonly #home = scratch()
  readonly #names = new Map<string, number>()
  readonly #running: Running[] = []

  constructor(machines: number) {
    const hosts = Hosts.open(machines)
    assert.ok(hosts !== null, 'network namespaces need root and iproute2')
    this.#hosts = hosts
    this.name()
    // Unknown names fail at once, and no server outside is asked.
    writeFileSync(join(this.folder, 'nsswitch.conf'), 'hosts: files\n')
  }

  get folder(): string {
    return this.#home.path
  }

  address(machine: number): string {
    return this.#hosts.addresses[machine]!
  }

  name(...names: (readonly [string, number])[]): void {
    for (const [name, machine] of names) this.#names.set(name, machine)
    const lines = Array.from(this.#names, ([name, machine]) => `${this.address(machine)} ${name}\n`)
    writeFileSync(join(this.folder, 'hosts'), `127.0.0.1 localhost\n${lines.join('')}`)
  }

  /** `prepare`: commands of a shell that run first. */
  run(
    machine: number,
    hostName: string,
    command: readonly string[],
    env: NodeJS.ProcessEnv,
    prepare = 'true',
  ): Running {
    const mounts = ['hosts', 'nsswitch.conf'].map(name => `mount --bind ${this.folder}/${name} /etc/${name}`)
    const script = `${mounts.join(' && ')} && hostname ${hostName} && ${prepare} && exec "$@"`
    const line = this.#hosts.on(machine, [
      'unshare',
      '--mount',
      '--uts',
      'sh',
      '-c',
      script,
      'sh',
      ...command,
    ])
    const running = new Running(`a process at machine ${machine}`, line, { PATH: process.env.PATH, ...env })
    this.#running.push(running)
    return running
  }

  /** Null: nobody answers. */
  async status(machine: number, port: number, path: string): Promise<number | null> {
    const answer = await fetch(`http://${this.address(machine)}:${port}${path}`).catch(() => null)
    await answer?.text()
    return answer?.status ?? null
  }

  async answers(machine: number, port: number, path: string, running: Running): Promise<void> {
    await until(
      () => `${path} at machine ${machine}\n${running.output.slice(-5_000)}`,
      async () => {
        assert.ok(running.running, running.output)
        return (await this.status(machine, port, path)) === 200
      },
    )
  }

  /** Returns a client on another machine. `route` changes an address on the way, as a published port does. */
  client(
    brokers: readonly string[],
    route = (host: string, port: number) => ({ host, port }),
    login?: Login,
  ): Kafka {
    return new Kafka({
      brokers: [...brokers],
      logLevel: logLevel.NOTHING,
      retry: { retries: 1_000, initialRetryTime: 50, maxRetryTime: 300 },
      ...(login && {
        connectionTimeout: 60_000,
        sasl: { mechanism: 'scram-sha-512', username: login.username, password: login.password },
      }),
      socketFactory: ({ host: told, port: toldPort, onConnect }) => {
        const { host, port } = route(told, toldPort)
        assert.ok(this.#names.has(host), `a client was told the unknown name ${host}`)
        const place = { host: this.address(this.#names.get(host)!), port }
        return login
          ? connectTls({ ...place, servername: told, ca: readFileSync(login.caFile) }, onConnect)
          : connect(place, onConnect)
      },
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#running.map(running => running.kill()))
    this.#hosts.close()
    this.#home[Symbol.dispose]()
  }
}

export async function write(kafka: Kafka, topic: string, value: string): Promise<void> {
  const [admin, producer] = [kafka.admin(), kafka.producer()]
  await Promise.all([admin.connect(), producer.connect()])
  await admin.createTopics({ topics: [{ topic }] })
  await producer.send({ topic, messages: [{ value }] })
  await Promise.all([admin.disconnect(), producer.disconnect()])
}

/** Reads so many different keys or, where there is none, values. */
export async function read(kafka: Kafka, topic: string, count: number): Promise<string[]> {
  const consumer = kafka.consumer({ groupId: `reader-${Math.random()}` })
  const seen = new Set<string>()
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void seen.add(`${message.key ?? message.value}`) })
  await until(
    () => `${count} records, of which ${seen.size} have come`,
    async () => seen.size >= count,
  )
  await consumer.disconnect()
  return [...seen]
}
