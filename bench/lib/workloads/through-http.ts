// A sender and a worker as a team would write them without a library: one request for each step.

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import type { Taken } from 'dmq-wire/rest/take-schemas'
import { request } from 'undici'
import type { Cluster } from './cluster.ts'
import type { Handler, NewJob, System, WorkQueue } from './system.ts'

const WAIT_MS = 20_000
type Outcomes = { accept: string[]; release: { receipt: string }[] }

async function post<Body>(url: string, body: object, signal: AbortSignal | null = null): Promise<Body> {
  const response = await request(url, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
    signal,
  })
  const text = await response.body.text()
  assert.equal(response.statusCode, 200, text)
  return JSON.parse(text)
}

function addOf({ value, id, uniqueId, delayMs, priority, retries, kept }: NewJob): object {
  return {
    value: JSON.stringify(value),
    id: id ?? uniqueId,
    delayMs,
    priority,
    ...(retries !== undefined && {
      attempts: retries.attempts,
      backoff: { mode: 'fixed', firstMs: retries.backoffMs, maxMs: retries.backoffMs },
    }),
    ...(kept !== undefined && { keepCompleted: { count: kept } }),
  }
}

async function change(url: string, changes: readonly object[]): Promise<void> {
  for (let left = changes; left.length > 0;) {
    const { results } = await post<{ results: unknown[] }>(`${url}/tracked/change`, { changes: left })
    left = left.slice(results.length)
  }
}

async function handle(url: string, jobs: Taken['jobs'], handler: Handler): Promise<Outcomes> {
  const outcomes: Outcomes = { accept: [], release: [] }
  await Promise.all(
    jobs.map(async ({ receipt, value, status: { id, attempts } }) => {
      JSON.parse(value as string)
      try {
        await handler({
          attempt: attempts + 1,
          progress: percent => change(url, [{ update: { id, progress: `${percent}` } }]),
          log: line => change(url, [{ log: { id, line } }]),
        })
        outcomes.accept.push(receipt)
      } catch {
        outcomes.release.push({ receipt })
      }
    }),
  )
  return outcomes
}

/** The outcomes of some jobs go with the request for the next. */
async function workUntil(stop: AbortSignal, url: string, max: number, handler: Handler): Promise<void> {
  const worker = randomUUID()
  let outcomes: Outcomes | undefined
  while (!stop.aborted) {
    const body = { worker, max, waitMs: WAIT_MS, ...outcomes }
    const received = await post<{ records: Taken['jobs'] }>(`${url}/receive`, body, stop).catch(error =>
      stop.aborted ? null : Promise.reject(error),
    )
    if (received !== null) outcomes = await handle(url, received.records, handler)
  }
  await post(`${url}/acknowledge`, { ...outcomes })
}

export function plainHttp(name: string, cluster: Cluster): System {
  const open = async (queue: string, topic?: string): Promise<WorkQueue> => {
    await cluster.createQueue(queue, topic)
    const url = `${cluster.servers[0]!.url}/api/v1/storage/queues/${queue}`
    return {
      add: jobs =>
        change(
          url,
          jobs.map(job => ({ add: addOf(job) })),
        ),
      async has(id) {
        const { body } = await request(`${url}/job?id=${id}`)
        return ((await body.json()) as { jobs?: unknown[] }).jobs?.length === 1
      },
      async work(concurrency, handler) {
        const stop = new AbortController()
        const working = workUntil(stop.signal, url, concurrency, handler)
        return () => {
          stop.abort()
          return working
        }
      },
      [Symbol.asyncDispose]: async () => void (await cluster.connection.queue(queue).purge()),
    }
  }
  return {
    name,
    servers: cluster.servers,
    async newQueue(queueName) {
      const queue = await open(queueName)
      await cluster.connection.queue(queueName).job('none')
      return queue
    },
    queueOn: async (topic, queueName) => ({
      begin: () => open(queueName, topic),
      [Symbol.asyncDispose]: async () => {},
    }),
  }
}
