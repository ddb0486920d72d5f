// The shop as processes, on a real PostgreSQL and a real cluster. The test plays the customers and the partners.

import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { after } from 'node:test'
import type { ClusterOptions } from 'dmq/testing'
import { connect } from 'dmq-queue'
import { type Call, startPartners } from '../dev/partners.ts'
import { MAIN, startScratch } from '../dev/scratch.ts'
import type { NewOrder, Order } from '../src/orders.ts'
import type { Trap } from './trap.ts'

/** Only a test that fails waits for so long. */
export const patiently = { withinMs: 180_000 }

/** Those of an order, the earlier ones first. */
export const QUEUES = ['shipments', 'mails', 'webhooks']

export const changes = new EventEmitter().setMaxListeners(0)

/** Checks again at each `change`, such as a call at a partner or a line from a process. */
export async function until(what: string, isReached: () => unknown): Promise<void> {
  const signal = AbortSignal.timeout(patiently.withinMs)
  while (!isReached())
    await once(changes, 'change', { signal }).catch(() => assert.fail(`waited in vain until ${what}`))
}

export class Process {
  readonly child: ChildProcess
  readonly #exited: Promise<unknown>
  #output = ''

  constructor(args: string[], env: NodeJS.ProcessEnv) {
    this.child = spawn(process.execPath, args, { env, stdio: ['ignore', 'pipe', 'pipe'] })
    this.#exited = once(this.child, 'close').then(() => changes.emit('change'))
    this.child.stderr!.on('data', chunk => process.stderr.write(chunk))
    for (const stream of [this.child.stdout!, this.child.stderr!])
      stream.on('data', chunk => {
        this.#output += chunk
        changes.emit('change')
      })
  }

  async prints(pattern: RegExp): Promise<RegExpExecArray> {
    await until(
      `a process prints ${pattern}`,
      () => pattern.test(this.#output) || this.child.stdout!.readableEnded,
    )
    return pattern.exec(this.#output) ?? assert.fail(`a process has ended, and not printed ${pattern}`)
  }

  async kill(): Promise<void> {
    this.child.kill('SIGKILL')
    await this.#exited
  }

  async stop(): Promise<void> {
    this.child.kill('SIGTERM')
    await until(
      'a process exits after SIGTERM',
      () => (this.child.exitCode ?? this.child.signalCode) !== null,
    )
    assert.equal(this.child.exitCode, 0)
  }
}

export function newOrder(id: string, customer = 'acme', cents = 1_200): NewOrder {
  return { id, customer, email: `${id}@example.com`, cents }
}

export async function startScene(options: ClusterOptions = {}, moreEnv: NodeJS.ProcessEnv = {}) {
  const stack = new AsyncDisposableStack()
  after(() => stack.disposeAsync())
  const { cluster, env } = await startScratch(stack, options)
  const dmq = stack.use(connect({ urls: cluster.urls }))

  /** The test's own record. A call has no status until it is answered. */
  const calls: (Call & { status?: number })[] = []
  const mailed = new Set<unknown>()
  const partners = stack.use(
    await startPartners(async call => {
      const entry: (typeof calls)[number] = call
      calls.push(entry)
      changes.emit('change')
      entry.status = await scene.decide(call)
      if (call.partner === 'mail' && entry.status === 200) mailed.add(call.body.subject)
      changes.emit('change')
      return entry.status
    }),
  )

  function start(roles: string, own: { TRAP?: Trap; RELAY_LOCK_MS?: string } = {}): Process {
    const trap = own.TRAP === undefined ? [] : ['--import', import.meta.resolve('./trap.ts')]
    const all = { ...env, PARTNERS_URL: partners.url, HOST: '127.0.0.1', PORT: '0', ...moreEnv, ...own }
    return stack.adopt(new Process([...trap, MAIN, ...roles.split(' ')], all), one => one.kill())
  }

  const [, url] = await start('api').prints(/listens at (\S+)/)

  async function request(method: string, path: string, body?: object, expected = 200) {
    const json = body && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
    const response = await fetch(url + path, { method, ...json })
    const text = await response.text()
    assert.equal(response.status, expected, text)
    return JSON.parse(text)
  }

  const scene = {
    stack,
    cluster,
    dmq,
    databaseUrl: env.DATABASE_URL,
    url,
    calls,
    start,
    request,
    /** Gives the status with which a partner responds. Tests replace it. */
    decide: (_call: Call): number | Promise<number> => 200,

    place: ({ id, ...order }: NewOrder): Promise<Order> => request('PUT', `/orders/${id}`, order),
    pay: (id: string): Promise<Order> => request('POST', `/orders/${id}/pay`),

    /** For tests that count calls: on a slow machine, a lock that expires would repeat one. */
    async lengthenLocks(lockMs: number): Promise<void> {
      for (const queue of QUEUES) await dmq.createQueue(queue, { lockMs })
    },

    /** Waits until the mail service has taken this mail. */
    mailed(id: string, status: Order['status']): Promise<void> {
      const subject = `Order ${id} is ${status}`
      return until(`"${subject}" is mailed`, () => mailed.has(subject))
    },

    /** Waits until all events of the topic, and the jobs that they have caused, are done. */
    async drained(): Promise<void> {
      for (const queue of QUEUES) await cluster.drained(queue, patiently)
    },

    /** Returns the statuses in the records of each order, as the topic has them. */
    async topic(): Promise<Record<string, string[]>> {
      const statuses: Record<string, string[]> = {}
      for (const { key, value } of await cluster.records('orders'))
        statuses[key!] = [...(statuses[key!] ?? []), JSON.parse(value!).status]
      return statuses
    },
  }
  return scene
}
