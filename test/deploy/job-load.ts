import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { ForeignClient, type Login } from '../harness/foreign-client.ts'
import { until } from '../harness/until.ts'
import type { Deployed } from './deployed.ts'

type Outcome = 'stored' | 'refused' | 'unknown' | 'ran'
type Line = { readonly outcome: Outcome; readonly job: string; readonly message?: string }

/** The kinds of queues that 0.8 has, with their flags. */
const KINDS = { plain: '', tracked: '--track', direct: '--direct' }
/** Their senders are stopped before the upgrade, as the manual says, and no worker has taken their jobs. */
const STOPPED = Object.keys(KINDS).map(kind => `stopped-${kind}`)
/** Their senders and workers go on, for which the manual promises an error and no loss. */
const BUSY = Object.keys(KINDS).map(kind => `busy-${kind}`)
const ALL = [...STOPPED, ...BUSY]

const JOBS_PER_WAIT = 100

/** Senders and workers on the laptop, with a user that has only the permissions for that. */
export class JobLoad {
  readonly #cluster: Deployed
  readonly #password: string
  readonly #lines: Line[] = []
  #program: ForeignClient

  private constructor(cluster: Deployed, password: string) {
    this.#cluster = cluster
    this.#password = password
    this.#program = this.#startProgram()
  }

  /** Returns when the busy queues run jobs, and the stopped ones have a backlog. */
  static async start(cluster: Deployed): Promise<JobLoad> {
    const { laptop } = cluster
    for (const [kind, flag] of Object.entries(KINDS))
      for (const use of ['stopped', 'busy']) await laptop.run(`dmq queue create ${use}-${kind} -p 3 ${flag}`)
    const permissions = ALL.map(queue => `--send ${queue} --work ${queue}`).join(' ')
    const { secret } = await cluster.ask(`dmq user create jobs ${permissions}`)
    cpSync(join(import.meta.dirname, 'job-program.ts'), laptop.file('/root/jobs.mts'))

    const load = new JobLoad(cluster, secret)
    await load.#call('send', ALL)
    await load.#call('work', BUSY)
    await load.#waitForMore('stored', STOPPED)
    await load.goesOn()
    await load.#call('stopSending', STOPPED)
    return load
  }

  /** Returns the release of the library that the program runs with. */
  version(): Promise<string> {
    return this.#program.call('version')
  }

  /** Waits until each busy queue has stored and run more jobs. */
  async goesOn(): Promise<void> {
    await this.#waitForMore('stored', BUSY)
    await this.#waitForMore('ran', BUSY)
  }

  /** Waits until each busy queue has refused a send with an error that matches. */
  async isRefused(error: RegExp): Promise<void> {
    for (const queue of BUSY)
      await until(
        () => `${queue} refuses with ${error}: ${this.#lastError()}`,
        async () => this.#linesOf('refused', queue).some(({ message }) => error.test(message!)),
      )
  }

  /** Stops the program, and starts it for all queues with the library that is installed now. */
  async restart(): Promise<void> {
    await this.#call('stopSending', BUSY)
    await this.#stopProgram()
    this.#program = this.#startProgram()
    await this.#call('send', ALL)
    await this.#call('work', ALL)
    await this.#waitForMore('stored', ALL)
  }

  /** Stops sending. Every stored job must run, and no refused one. Returns the counts, as text. */
  async check(): Promise<string> {
    await this.#call('stopSending', ALL)
    const jobs = (outcome: Outcome) => new Set(this.#linesOf(outcome).map(({ job }) => job))
    const missing = () => [...jobs('stored').difference(jobs('ran'))]
    await until(
      () => `${missing().length} more jobs run, such as ${missing().slice(0, 20)}`,
      async () => missing().length === 0,
    )
    await this.#stopProgram()
    assert.deepEqual([...jobs('ran').difference(jobs('stored').union(jobs('unknown')))], [])
    const counts = (['stored', 'refused', 'unknown', 'ran'] as const).map(one => `${jobs(one).size} ${one}`)
    return `${counts.join(', ')}, ${this.#linesOf('ran').length - jobs('ran').size} ran again`
  }

  #startProgram(): ForeignClient {
    const { laptop, hosts } = this.#cluster
    const urls = hosts.map(({ name }) => `https://${name}:8081`).join(',')
    const login = { username: 'jobs', password: this.#password, ca: 'certs/ca.crt' } as Login
    const command = laptop.command('exec node jobs.mts "$0" "$1"')
    return new ForeignClient({ command }, urls, line => this.#lines.push(line), login)
  }

  async #stopProgram(): Promise<void> {
    await this.#program.call('close')
    this.#program.process.stdin!.end()
  }

  async #call(name: string, queues: readonly string[]): Promise<void> {
    for (const queue of queues) await this.#program.call(name, { queue })
  }

  #linesOf(outcome: Outcome, queue = ''): Line[] {
    return this.#lines.filter(line => line.outcome === outcome && line.job.startsWith(queue))
  }

  #lastError(): string {
    return this.#lines.findLast(({ message }) => message !== undefined)?.message ?? 'no send has failed'
  }

  async #waitForMore(outcome: Outcome, queues: readonly string[]): Promise<void> {
    const counts = () => queues.map(queue => this.#linesOf(outcome, queue).length)
    const before = counts()
    await until(
      () => `more jobs of ${queues} count as ${outcome}: ${before}, then ${counts()}; ${this.#lastError()}`,
      async () => counts().every((count, i) => count >= before[i]! + JOBS_PER_WAIT),
    )
  }
}
