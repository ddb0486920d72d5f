import assert from 'node:assert/strict'
import { join } from 'node:path'
import { ForeignClient } from '../harness/foreign-client.ts'
import { until } from '../harness/until.ts'
import type { Release } from './release.ts'

type Progress = { readonly sent: number; readonly acknowledged: number[]; readonly failures: string[] }

/** librdkafka writes numbers into the six partitions of a topic, with acks=all, and never gives one up. */
export class Load {
  readonly #client: ForeignClient
  readonly #topic: string

  private constructor(client: ForeignClient, topic: string) {
    this.#client = client
    this.#topic = topic
  }

  /** Makes the topic, and returns when records arrive. It logs in if the release has an administrator. */
  static async start(release: Release, topic: string, servers = `${release.service}:9092`): Promise<Load> {
    await release.dmq(`topic create ${topic} -p 6 -r ${Math.min(3, release.servers.length)}`)
    const login = release.password && {
      'security.protocol': 'SASL_SSL',
      'sasl.mechanism': 'SCRAM-SHA-512',
      'sasl.username': 'admin',
      'sasl.password': release.password,
      'ssl.ca.location': join(release.folder, 'certs', 'ca.crt'),
    }
    const words = ['python3', join(import.meta.dirname, 'load.py'), JSON.stringify({ topic, ...login })]
    const load = new Load(new ForeignClient({ command: release.control.command(words) }, servers), topic)
    await load.resume()
    return load
  }

  async resume(): Promise<void> {
    await this.#client.call('start')
    await this.goesOn()
  }

  /** Waits until every partition has acknowledged a record that is sent from now on. */
  async goesOn(): Promise<void> {
    const before: Progress = await this.#client.call('progress')
    let now = before
    await until(
      () => `records are acknowledged: ${JSON.stringify(now)}`,
      async () => {
        now = await this.#client.call('progress')
        assert.deepEqual(now.failures, [])
        return now.acknowledged.every(count => count > before.sent)
      },
    )
  }

  /** Returns the longest time that a record has waited since the last call, as text. */
  async longestWait(): Promise<string> {
    await this.goesOn()
    return `${(await this.#client.call('take_longest_wait')).toFixed(1)} s`
  }

  /** Returns the brokers as the client is told them: `101 host:port`. */
  brokers(): Promise<string[]> {
    return this.#client.call('brokers')
  }

  /** Stops writing. Every record must be acknowledged, and be there once and in order: in the topic, or in a copy. Returns their number. */
  async check(topic = this.#topic): Promise<number> {
    const { sent, acknowledged, failures }: Progress = await this.#client.call('stop')
    assert.deepEqual([failures, acknowledged], [[], acknowledged.map(() => sent)])
    const partitions: number[][] = await this.#client.call('read', { topic })
    assert.deepEqual(
      partitions.map(numbers => ({ count: numbers.length, wrongAt: numbers.findIndex((n, i) => n !== i) })),
      acknowledged.map(count => ({ count, wrongAt: -1 })),
    )
    return sent * partitions.length
  }

  [Symbol.dispose](): void {
    this.#client.process.stdin!.end()
  }
}
