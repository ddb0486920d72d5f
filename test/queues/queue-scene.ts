import assert from 'node:assert/strict'
import type { AcknowledgeBody, ReceiveBody, ReceivedJob } from 'dmq-wire/rest/job-schemas'
import type { JobView } from 'dmq-wire/rest/letter-schemas'
import { linesIn } from 'dmq-wire/rest/lines'
import type { CreatedQueue, CreateQueueBody } from 'dmq-wire/rest/queue-schemas'
import type { QueueView } from 'dmq-wire/rest/queue-view-schemas'
import { readRecords } from '../../src/shared/protocol/rest/routes.ts'
import { type Answer, ask } from '../harness/http.ts'
import type { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'

export const HOUR_MS = 3_600_000

/** Repeats a request while the cluster says that it is not ready, as clients do. Resolves with the body of its success. */
export function served(request: () => Promise<Answer>): Promise<any> {
  return until('an answer', async () => {
    const { status, body } = await request()
    if (status >= 503 || body?.error?.code === 'LEADER_NOT_AVAILABLE') return undefined
    assert.ok(status < 300, JSON.stringify(body))
    return body ?? {}
  })
}

type Nodes = Pick<InnerCluster, 'storage' | 'write' | 'caughtUp'>

/** Queues of a cluster, as an operator and a worker over HTTP use them. No lock ends during a test. */
export class QueueScene {
  readonly #cluster: Nodes

  constructor(cluster: Nodes) {
    this.#cluster = cluster
  }

  write(method: string, path: string, body?: unknown): Promise<any> {
    return served(() => this.#cluster.write(method, path, body))
  }

  create(body: CreateQueueBody): Promise<CreatedQueue> {
    return this.write('POST', '/queues', { lockMs: HOUR_MS, takesOver: true, ...body })
  }

  async send(topic: string, records: readonly (string | object)[]): Promise<void> {
    await this.#cluster.caughtUp()
    const lines = records.map(one => `${JSON.stringify(typeof one === 'string' ? { value: one } : one)}\n`)
    const response = await fetch(`${this.#cluster.storage[0]!.url}/api/v1/storage/records/${topic}`, {
      method: 'POST',
      headers: { 'content-type': 'application/x-ndjson' },
      body: lines.join(''),
    })
    assert.doesNotMatch(await response.text(), /"error"/)
  }

  schedule(queue: string, id: string, delayMs: number): Promise<void> {
    const headers = [{ name: 'dmq-delay-ms', value: `${delayMs}` }]
    return this.send(`${queue}.scheduled`, [{ key: id, value: id, headers }])
  }

  async recordsOf(topic: string): Promise<any[]> {
    const response = await fetch(`${this.#cluster.storage[0]!.url}/api/v1/storage/records/${topic}`)
    return linesIn(readRecords, await response.text()).filter(line => 'offset' in line)
  }

  /** Rejects so many jobs, and waits for their letters. */
  async kill(queue: string, count: number, reason = 'it is broken'): Promise<void> {
    for (let left = count; left > 0; left -= 500) {
      const jobs = await this.take(queue, Math.min(left, 500))
      await this.acknowledge(queue, { reject: jobs.map(({ receipt }) => ({ receipt, reason })) })
    }
    await until(`the letters of ${queue}`, async () => (await this.describe(queue)).dying === 0 || undefined)
  }

  async untilDead(queue: string, count: number): Promise<void> {
    await until(`${count} dead jobs in ${queue}`, async () => {
      const { dead, dying } = await this.describe(queue)
      return (dead === count && dying === 0) || undefined
    })
  }

  atStorage(method: string, path: string, body?: unknown, node = 0): Promise<any> {
    return served(() => ask(method, `${this.#cluster.storage[node]!.url}/api/v1/storage${path}`, body))
  }

  async receive(queue: string, body: ReceiveBody = {}, node = 0): Promise<ReceivedJob[]> {
    return (await this.atStorage('POST', `/queues/${queue}/receive`, { worker: 'w', ...body }, node)).records
  }

  /** Receives until it has so many jobs. */
  async take(queue: string, count: number, body: ReceiveBody = {}): Promise<ReceivedJob[]> {
    const jobs: ReceivedJob[] = []
    return until(`${count} jobs of ${queue}`, async () => {
      const max = Math.min(1_000, count - jobs.length)
      jobs.push(...(await this.receive(queue, { ...body, max, waitMs: 1_000 })))
      return jobs.length === count ? jobs : undefined
    })
  }

  async acknowledge(queue: string, body: AcknowledgeBody): Promise<string[]> {
    return (await this.atStorage('POST', `/queues/${queue}/acknowledge`, body)).lost
  }

  describe(queue: string): Promise<QueueView> {
    return until(`all figures of ${queue}`, async () => {
      const view: QueueView = await this.write('GET', `/queues/${queue}`)
      return view.isComplete && view.dead !== null && view.schedule?.count !== null ? view : undefined
    })
  }

  async jobs(queue: string, query = ''): Promise<JobView[]> {
    return (await this.write('GET', `/queues/${queue}/jobs?${query}`)).jobs
  }
}
