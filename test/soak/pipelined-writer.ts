import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { endWithUs } from '../harness/server-process.ts'
import { until } from '../harness/until.ts'

type Outcome = { readonly number: number; readonly partition?: number; readonly failure?: string }

/** Writes numbers with librdkafka until it is stopped. It has five batches under way for each partition, and also writes to partitions that are added. */
export class PipelinedWriter {
  /** Numbers that the client has given up. It must give up none. */
  readonly failures: string[] = []
  readonly #acknowledged: Outcome[] = []
  readonly #process: ChildProcess
  readonly #ended: Promise<unknown[]>

  constructor(servers: string, { topic, first, step }: { topic: string; first: number; step: number }) {
    const args = [join(import.meta.dirname, 'pipelined-writer.py'), servers, topic, `${first}`, `${step}`]
    this.#process = spawn('python3', args, { stdio: ['pipe', 'pipe', 'inherit'] })
    endWithUs(this.#process)
    this.#ended = once(this.#process, 'close')

    createInterface(this.#process.stdout!).on('line', line => {
      const outcome = JSON.parse(line) as Outcome
      if (outcome.failure === undefined) this.#acknowledged.push(outcome)
      else this.failures.push(`librdkafka gave up ${outcome.number}: ${outcome.failure}`)
    })
  }

  /** Returns the acknowledged numbers of a partition, in the order in which they were written. */
  acknowledgedIn(partition: number): number[] {
    const numbers = this.#acknowledged.filter(one => one.partition === partition).map(({ number }) => number)
    return numbers.sort((a, b) => a - b)
  }

  more(count: number): Promise<unknown> {
    const least = this.#acknowledged.length + count
    return until(`librdkafka has ${count} more acknowledged`, async () => this.#acknowledged.length >= least)
  }

  async stop(): Promise<void> {
    this.#process.stdin!.end()
    const [code] = await this.#ended
    if (code !== 0) this.failures.push(`librdkafka ended with ${code}`)
  }

  [Symbol.dispose](): void {
    this.#process.kill('SIGKILL')
  }
}
