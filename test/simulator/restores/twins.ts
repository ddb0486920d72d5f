import type { Chance } from '../../harness/chance.ts'
import type { KafkaClient } from '../clients/kafka-client.ts'
import { PartitionReader } from '../clients/partition-reader.ts'
import { TransactionalProducer } from '../clients/transactional-producer.ts'

export const TIERED_TWIN = 'tiered-twin'
export const PLAIN_TWIN = 'plain-twin'
export const TWINS = [TIERED_TWIN, PLAIN_TWIN]
/** The name of the writer before the snapshots. */
export const ORIGINAL = 'original'

const TRANSACTION_MS = 10_000
const THINK_MS = 60
const ABORTS = 0.1
const PADDING = 100

/** Writes each value to both twins in one transaction. So they must be equal for `read_committed`, also in any snapshot. */
export class TwinWriter {
  /** The values whose commit was acknowledged. */
  readonly committed: string[] = []
  readonly #client: KafkaClient
  readonly #chance: Chance
  readonly #name: string
  #producer: TransactionalProducer
  #isOpen = false
  #values = 0

  /** `name`: the first word of its values. */
  constructor(client: KafkaClient, chance: Chance, name: string) {
    this.#client = client
    this.#chance = chance
    this.#name = name
    this.#producer = this.#newProducer()
  }

  /** A timeout of its transaction fences it. Then it begins again, as a restarted application does. */
  #newProducer(): TransactionalProducer {
    return new TransactionalProducer({
      client: this.#client,
      transactionalId: 'twins',
      timeoutMs: TRANSACTION_MS,
      hasEpochs: true,
      fenced: async () => {
        this.#producer = this.#newProducer()
        return null
      },
    })
  }

  /** The values so far are those with lower numbers. */
  get nextNumber(): number {
    return this.#values
  }

  /** Leaves no transaction open. */
  async writeUntil(isDone: () => boolean): Promise<void> {
    while (!isDone() || !this.#isOpen) {
      this.#isOpen = this.#isOpen ? await this.#transact() : await this.#producer.init()
      await this.#client.sleep(this.#chance.exponential(THINK_MS))
    }
  }

  async #transact(): Promise<boolean> {
    const { unanswered } = this.#client
    const producer = this.#producer
    const value = `${this.#name} ${this.#values++} `.padEnd(PADDING, '.')
    const records = [{ key: null, value: Buffer.from(value) }]
    const writes = [TIERED_TWIN, PLAIN_TWIN].map(topic => ({ place: { topic, partition: 0 }, records }))
    if (!(await producer.write(writes))) return false
    const commits = !this.#chance.happens(ABORTS)
    if (!(await producer.end(commits))) return false
    if (commits) this.committed.push(value)
    // A request without an answer may still arrive, and must not meet the next transaction.
    return this.#client.unanswered === unanswered
  }
}

/** Reads a twin from offset 0 until it has given `last`. */
export async function readTwin(client: KafkaClient, topic: string, last: string): Promise<string[]> {
  const reader = new PartitionReader(client, { topic, partition: 0 }, 0)
  const values: string[] = []
  while (!values.includes(last)) for (const { value } of await reader.read()) values.push(String(value))
  return values
}
