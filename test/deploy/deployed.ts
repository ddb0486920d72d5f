import assert from 'node:assert/strict'
import { type Machine, Machines, type Name } from './machines.ts'
import type { Release } from './releases.ts'

const RECORDS_PER_WRITE = 60

/** The cluster that the deploy page of a release makes, under systemd, and the operator's own machine. */
export class Deployed {
  laptop!: Machine
  /** The servers, in the order of their ids. */
  hosts: Machine[] = []
  readonly #machines = new Machines()
  readonly #release: Release
  #secret = ''
  /** The page itself writes the first. */
  readonly #records = ['hello']

  constructor(release: Release) {
    this.#release = release
  }

  /** Starts a machine on which `dmq` is installed. */
  boot(name: Name): Promise<Machine> {
    return this.#machines.boot(name, this.#release.layers)
  }

  async bootAll(): Promise<void> {
    const names = ['laptop', 'host1', 'host2', 'host3'] as const
    const [laptop, ...hosts] = await Promise.all(names.map(name => this.boot(name)))
    this.laptop = laptop!
    this.hosts = hosts
  }

  /** Follows the deploy page. */
  async deploy(): Promise<void> {
    const page = this.#release.deployPage
    const start = page.blocks('Start', 'certificates', 'withoutSystemd', 'firstUser', 'firstRecord')
    await this.laptop.run(start.certificates)
    await this.onHosts(page.blocks('systemd', 'enable').enable)
    await this.onHosts('dmq wait in-sync --timeout 4m')
    const [create, logIn] = start.firstUser.split('\n')
    this.#secret = /shown only now:\n(.+)/.exec(await this.laptop.run(create!))![1]!
    await this.asAdmin(logIn!)
    assert.match(await this.laptop.run(start.firstRecord), /hello.*host1:9092,host2:9092,host3:9092/s)
  }

  onHosts(script: string): Promise<string[]> {
    return Promise.all(this.hosts.map(host => host.run(script)))
  }

  /** Runs commands on the laptop, and types the password where a login asks for it. */
  asAdmin(script: string): Promise<string> {
    return this.laptop.run(script, `${this.#secret}\n`)
  }

  /** Returns the output of a command with `--json`. */
  async ask(command: string): Promise<any> {
    return JSON.parse(await this.laptop.run(`${command} --json --timeout 2m`))
  }

  /** Returns what tells each start of each server from any other. */
  invocations(): Promise<string[]> {
    return this.onHosts('systemctl show --value --property InvocationID dmq')
  }

  /** The command of a Kafka client on the laptop, which logs in as the administrator. */
  get kcat(): string {
    const settings = [
      'security.protocol=SASL_SSL',
      'ssl.ca.location=certs/ca.crt',
      'sasl.mechanism=SCRAM-SHA-512',
      'sasl.username=admin',
      `sasl.password=${this.#secret}`,
    ]
    const brokers = this.hosts.map(({ name }) => `${name}:9092`)
    return `kcat -b ${brokers} -m 120 ${settings.map(one => `-X ${one}`).join(' ')}`
  }

  /** Writes more records with a Kafka client, and checks that it reads all that were ever written, each once. */
  async checkRecords(): Promise<void> {
    const kcat = `${this.kcat} -t orders`
    const added = Array.from({ length: RECORDS_PER_WRITE }, (_, i) => `record-${this.#records.length + i}`)
    // Keys spread them over all partitions.
    const lines = added.map(value => `${value}:${value}\n`).join('')
    await this.laptop.run(`${kcat} -P -K : -X enable.idempotence=true`, lines)
    this.#records.push(...added)
    const read = await this.laptop.run(`${kcat} -C -e -q`)
    assert.deepEqual(read.split('\n').sort(), this.#records.toSorted())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#machines[Symbol.asyncDispose]()
  }
}
