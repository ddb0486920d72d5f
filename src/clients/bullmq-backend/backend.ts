import { EventEmitter } from 'node:events'
import type { IQueueBackend, QueueBaseOptions, WorkerOptions } from 'bullmq'
import { USUAL_PREFIX } from '../../shared/base/bullmq-names.ts'
import { isOutage, throughOutages } from '../queue-library/tracked/tracked-calls.ts'
import { adding } from './adding.ts'
import { Claims } from './claims.ts'
import { EventReader, publishing } from './events.ts'
import { Fetcher } from './fetcher.ts'
import { jobChanges } from './job-changes.ts'
import type { Link } from './link.ts'
import { lookups } from './lookups.ts'
import { FLOWS, unsupported } from './refusals.ts'
import { schedulers } from './schedulers.ts'
import { settings } from './settings.ts'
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
  readonly link: Link
  readonly readsEvents: boolean
  readonly backendFor: (name: string, prefix: string) => IQueueBackend
  /** Called once. */
  readonly closed: () => void
}

/** Returns the backend of one Queue, Worker or QueueEvents. */
export function backendOf({
  name,
  options,
  link,
  readsEvents,
  backendFor,
  closed,
}: BackendParts): IQueueBackend {
  const { prefix = USUAL_PREFIX } = options
  const qualifiedName = `${prefix}:${name}`
  const toKey = (type: string): string => `${qualifiedName}:${type}`
  const clientName = (suffix = ''): string => `${prefix}:${Buffer.from(name).toString('base64')}${suffix}`
  const emitter = new EventEmitter()
  const report = (error: unknown): void =>
    void (emitter.listenerCount('error') > 0 && emitter.emit('error', error))
  const closing = new AbortController()
  const claims = new Claims(link)
  const fetcher = new Fetcher(link, options, () => claims.size)
  const events = new EventReader(link, closing.signal)
  let closingAll: Promise<void> | undefined

  async function close(isForced = false): Promise<void> {
    closing.abort()
    claims.close()
    await fetcher.interrupt()
    const ending = fetcher
      .release()
      .then(() => link.calls.sender.draining)
      .then(closed)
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
    forQueue: (other: string, otherPrefix = prefix) => backendFor(other, otherPrefix),
    setName: async () => {},

    async waitUntilReady() {
      // A FlowProducer has no queue. It is refused when it adds a flow.
      if (name === '') return
      // As with Redis, it waits for as long as the cluster is away, and each failure is an event.
      const attempt = (): Promise<unknown> =>
        (readsEvents ? events.begin() : link.ready()).catch(error => {
          if (isOutage(error) && !closing.signal.aborted) report(error)
          throw error
        })
      await throughOutages(attempt, closing.signal).catch(
        error => closing.signal.aborted || Promise.reject(error),
      )
    },
    close: (isForced?: boolean) => (closingAll ??= close(isForced)),
    disconnect: () => (closingAll ??= close(true)),
    disconnectBlocking: () => fetcher.interrupt(),
    reconnectBlocking: () => fetcher.release(),

    ...adding(link),
    ...working({ link, options, fetcher, claims, report, closing: closing.signal }),
    ...jobChanges(link, claims),
    ...lookups(link, clientName(), qualifiedName, closing.signal),
    ...settings(link),
    ...schedulers(link),
    ...publishing(link),
    readEvents: events.read,
    ...FLOWS,
  } satisfies Omit<IQueueBackend, 'closing' | 'on' | 'once' | 'removeListener'>

  return Object.defineProperties(Object.assign(emitter, members), {
    [LINK]: { value: link },
    closing: { get: () => closingAll },
    client: {
      get() {
        throw unsupported(
          "Redis's client (getBackend().client)",
          'Open a connection to Redis of your own for what is not a job',
        )
      },
    },
  }) as unknown as IQueueBackend
}
