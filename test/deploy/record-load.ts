import assert from 'node:assert/strict'
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { until, within } from '../harness/until.ts'
import type { Deployed } from './deployed.ts'

const TOPIC = 'load'
const KEYS = 30
/** At this pace each key gets a record. */
const WRITE_MS = 100
const RECORDS_PER_WAIT = 1_000

/** A Kafka producer on the laptop writes numbers without a pause, and a member of a consumer group reads them. */
export class RecordLoad {
  readonly #cluster: Deployed
  readonly #producer: Kcat
  readonly #consumer: Kcat
  readonly #timer: NodeJS.Timeout
  readonly #read = new Set<string>()
  #reads = 0
  #written = 0

  private constructor(cluster: Deployed) {
    this.#cluster = cluster
    this.#producer = startKcat(cluster, `-P -t ${TOPIC} -K : -X enable.idempotence=true`)
    this.#consumer = startKcat(cluster, `-G readers -u -X auto.offset.reset=earliest ${TOPIC}`)
    createInterface({ input: this.#consumer.process.stdout }).on('line', line => {
      this.#read.add(line)
      this.#reads++
    })
    this.#timer = setInterval(() => this.#write(), WRITE_MS).unref()
  }

  /** Makes the topic, and returns when records arrive. */
  static async start(cluster: Deployed): Promise<RecordLoad> {
    await cluster.ask(`dmq topic create ${TOPIC} --partitions 6 --replication-factor 3`)
    const load = new RecordLoad(cluster)
    await load.goesOn()
    return load
  }

  /** Waits until the consumer has all records so far, and more. */
  goesOn(): Promise<void> {
    return this.#waitForReads(this.#written + RECORDS_PER_WAIT)
  }

  /** Stops writing. The consumer must get every record, and the topic must have each once, in its key's order. Returns the counts, as text. */
  async check(): Promise<string> {
    clearInterval(this.#timer)
    this.#producer.process.stdin.end()
    const { code, err } = await within('the producer has all its answers', this.#producer.ended)
    assert.equal(code, 0, err)
    await this.#waitForReads(this.#written)

    const stored = await this.#cluster.laptop.run(`${this.#cluster.kcat} -C -t ${TOPIC} -e -q`)
    const byKey = (numbers: number[]) => Object.groupBy(numbers, n => n % KEYS)
    const written = Array.from({ length: this.#written }, (_, n) => n)
    assert.deepEqual(byKey(stored.split('\n').map(Number)), byKey(written))
    return `${this.#written} written, ${this.#read.size} read, ${this.#reads - this.#read.size} read again`
  }

  /** The end of the machines ends both programs. */
  [Symbol.dispose](): void {
    clearInterval(this.#timer)
  }

  #write(): void {
    for (let key = 0; key < KEYS; key++) this.#producer.process.stdin.write(`${key}:${this.#written++}\n`)
  }

  async #waitForReads(count: number): Promise<void> {
    const missing = () => Array.from({ length: count }, (_, n) => `${n}`).filter(n => !this.#read.has(n))
    await until(
      () => `the consumer reads ${missing().length} more records, from ${missing()[0]} on`,
      async () => {
        for (const { process, ended } of [this.#producer, this.#consumer])
          if (process.exitCode) assert.fail((await ended).err)
        return missing().length === 0
      },
    )
  }
}

type Kcat = {
  readonly process: ChildProcessWithoutNullStreams
  readonly ended: Promise<{ code: number | null; err: string }>
}

function startKcat({ laptop, kcat }: Deployed, flags: string): Kcat {
  // Without -E, kcat exits when its only connection closes, although librdkafka would go on.
  const [file, ...args] = laptop.command(`exec ${kcat} -E ${flags}`)
  const process = spawn(file, args)
  // Its exit code tells why it no longer reads.
  process.stdin.on('error', () => {})
  const ended = Promise.all([once(process, 'close'), text(process.stderr)])
  return { process, ended: ended.then(([[code], err]) => ({ code, err })) }
}
