import { EventEmitter } from 'node:events'
import type { IQueueBackend, QueueBaseOptions, WorkerOptions } from 'bullmq'
import { USUAL_PREFIX } from 'dmq-wire/base/bullmq-names'
import { isOutage, throughOutages } from '../../dmq-queue/src/internal.ts'
import { adding } from './adding.ts'
import { Claims } from './claims.ts'
import type { Use } from './connection.ts'
import { EventReader, publishing } from './events.ts'
import { Fetcher } from './fetcher.ts'
import type { LinkTo } from './flows/add-flow.ts'
import { addFlow } from './flows/add-flow.ts'
import { dependencies } from './flows/dependencies.ts'
import { warnOfGroups } from './groups.ts'
import { jobChanges } from './job-changes.ts'
import { Link } from './link.ts'
import { finishedLookup, lookups } from './lookups.ts'
import { queueIn } from './names.ts'
import { OpenCalls } from './open-calls.ts'
import { Present } from './presence.ts'
import { reports } from './reports.ts'
import { schedulers } from './schedulers.ts'
import { settings } from './settings.ts'
import type { Siblings } from './siblings.ts'
import { working } from './working.ts'

/** A process may load this package twice, by `import` and by `require`. */
export const LINK = Symbol.for('dmq.bullmq.link')

/** Those that BullMQ's classes and their tools read. Here they name nothing. */
const KEYS = [
  '',
  'active',
  'wait',
  'waiting-children',
  'paused',
  'id',
  'delayed',
  'prioritized',
  'stalled',
  'completed',
  'failed',
  'repeat',
  'limiter',
  'meta',
  'events',
  'marker',
  'de',
]

export type BackendParts = {
  readonly name: string
  readonly options: Partial<QueueBaseOptions & WorkerOptions>
  readonly role: 'queue' | 'worker' | 'events'
  readonly use: Use
  /** The backends of the other queues of its flows. */
  readonly siblings: Siblings
}

/** Returns the backend of one Queue, Worker or QueueEvents. */
export function backendOf({ name, options, role, use, siblings }: BackendParts): IQueueBackend {
  const { prefix = USUAL_PREFIX } = options
  const qualifiedName = `${prefix}:${name}`
  const toKey = (type: string): string => `${qualifiedName}:${type}`
  const clientName = (suffix = ''): string => `${prefix}:${Buffer.from(name).toString('base64')}${suffix}`
  const emitter = new EventEmitter()
  const report = (error: unknown): void =>
    void (emitter.listenerCount('error') > 0 && emitter.emit('error', error))
  const closing = new AbortController()
  const givingUp = new AbortController()
  const link = new Link(use.queue, role === 'worker' ? givingUp.signal : undefined)
  if (role === 'worker') link.calls.sender.onLongWait = report
  if (role === 'worker') warnOfGroups(link.queue, options)
  const calls = new OpenCalls(link.patience)
  const claims = new Claims(link)
  const fetcher = new Fetcher(link, options, () => claims.size)
  const events = new EventReader(link, closing.signal)
  const present =
    role === 'queue' ? null : new Present(link, role, role === 'worker' ? options.name : undefined)
  const backendAt = (queueKey: string): IQueueBackend =>
    siblings.get(queueIn(queueKey).name, queueIn(queueKey).prefix)
  const linkTo: LinkTo = queueKey =>
    queueKey === qualifiedName ? link : (backendAt(queueKey) as unknown as Record<symbol, Link>)[LINK]!
  if (role === 'worker') use.queue.claims.add(claims)
  let closingAll: Promise<void> | undefined
  let hasBeenReady = false

  async function close(isForced = false): Promise<void> {
    closing.abort()
    claims.close()
    use.queue.claims.delete(claims)
    const deadline = setTimeout(() => givingUp.abort(), link.nodes.timeoutMs).unref()
    await fetcher.interrupt()
    const ending = Promise.all([calls.close(), fetcher.release(), present?.end()])
      .then(() => link.calls.sender.draining)
      .then(() => siblings.release(backend))
      .then(() => {
        clearTimeout(deadline)
        givingUp.abort()
        use.end()
      })
    if (!isForced) await ending
    emitter.emit('close')
  }

  const members = {
    qualifiedName,
    keys: Object.fromEntries(KEYS.map(key => [key, toKey(key)])),
    toKey,
    clientName,
    minimumBlockTimeout: 0.001,
    parseNodeKey(key: string) {
      const [, prefix = '', queueName = '', id = ''] = /^(.*):([^:]*):([^:]*)$/s.exec(key) ?? []
      return { prefix, queueName, id }
    },
    forQueue: (other: string, otherPrefix = prefix) => siblings.get(other, otherPrefix),
    setName: async () => {},

    async waitUntilReady() {
      // A FlowProducer has no queue.
      if (name === '' || (role === 'queue' && options.skipWaitingForReady)) return
      // As with Redis, it waits for as long as the cluster is away, and each failure is an event.
      const attempt = (): Promise<unknown> =>
        (role === 'events' ? events.begin() : link.ready()).catch(error => {
          if (isOutage(error) && !closing.signal.aborted) report(error)
          throw error
        })
      await throughOutages(attempt, closing.signal).catch(
        error => closing.signal.aborted || Promise.reject(error),
      )
      if (!closing.signal.aborted) await present?.begin()
      if (hasBeenReady || closing.signal.aborted) return
      hasBeenReady = true
      emitter.emit('ready')
    },
    close: (isForced?: boolean) => (closingAll ??= close(isForced)),
    disconnect: () => (closingAll ??= close(true)),
    disconnectBlocking: () => fetcher.interrupt(),
    reconnectBlocking: () => fetcher.release(),

    ...working({ link, options, fetcher, claims, report, closing: closing.signal }),
    ...(role === 'worker' ? reports(link, claims, report) : calls.guard(reports(link, claims, null), true)),
    ...calls.guard(
      {
        ...adding(link, linkTo, qualifiedName),
        addFlow: (entries: Parameters<IQueueBackend['addFlow']>[0]) =>
          addFlow(linkTo, entries, (queueKey, job, id) => backendAt(queueKey).addJob(job, id)),
        ...dependencies(link, linkTo, qualifiedName),
        ...jobChanges(link, linkTo),
        ...settings(link),
        ...schedulers(link, report),
        ...publishing(link),
      },
      true,
    ),
    ...calls.guard(lookups(link, clientName()), false),
    ...finishedLookup(link, qualifiedName, closing.signal),
    readEvents: events.read,
  } satisfies Omit<IQueueBackend, 'closing' | 'on' | 'once' | 'removeListener'>

  const backend = Object.defineProperties(Object.assign(emitter, members), {
    [LINK]: { value: link },
    closing: { get: () => closingAll },
  }) as unknown as IQueueBackend
  return backend
}
