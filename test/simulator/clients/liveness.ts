import { excused } from '../excuses.ts'
import { violated } from '../invariants/violation.ts'
import { type PartitionReader, readersOf } from './partition-reader.ts'
import type { ClientsRun } from './run.ts'
import type { Seat } from './seat.ts'
import { INPUT } from './workload.ts'

/** A member that is gone may still count for 45 s. A delayed request may fence the next member, which then also counts for 45 s. */
const PEACE_MS = 150_000
/** With the smallest cache and the deepest lists of segments, a record in the bucket takes a pipeline most of a second. */
const REMOTE_RECORD_MS = 1_000
const LOOK_EVERY_MS = 100

/** Checks that clients recover after the last fault: groups become stable, everything is read and copied, and no transaction is open. */
export class ClientLiveness {
  readonly #run: ClientsRun
  readonly #written = new Set<string>()

  constructor(run: ClientsRun) {
    this.#run = run
  }

  async play(): Promise<void> {
    const { timeline, coverage, clients, clientPlan } = this.#run
    const inputs = readersOf(clients.newClient(), INPUT, clientPlan.inputs)
    for (const input of inputs) void this.#readAll(input)

    const began = timeline.now
    const msPerRecord = this.#run.brokerPlan.tier === undefined ? 0 : REMOTE_RECORD_MS
    for (let missing: string | null = ''; missing !== null;) {
      await this.#run.advance(timeline.now + LOOK_EVERY_MS)
      missing = inputs.every(({ isAtEnd }) => isAtEnd) ? this.#missing() : 'not everything can be read'
      const limitMs = PEACE_MS + msPerRecord * this.#written.size
      if (missing !== null && timeline.now > began + limitMs)
        violated('G5', `not within ${limitMs} ms of peace: ${missing}`)
    }
    excused('slow-bucket', timeline.now > began + PEACE_MS + LOOK_EVERY_MS)
    coverage.add('clientsSettled')
  }

  async #readAll(reader: PartitionReader): Promise<void> {
    while (!reader.isAtEnd) for (const { value } of await reader.read()) this.#written.add(String(value))
  }

  #missing(): string | null {
    const { clients } = this.#run
    const written = [...this.#written]
    return (
      this.#unowned('readers', clients.readers) ??
      this.#unowned('pipelines', clients.pipelines) ??
      missingIn('read', written, value => clients.read.has(value)) ??
      missingIn('copied', written, value => clients.outputs.has(value)) ??
      (clients.watchers.every(({ isAtEnd }) => isAtEnd) ? null : 'a transaction is open')
    )
  }

  #unowned(group: string, seats: readonly Seat[]): string | null {
    const owned = seats.flatMap(({ member }) => member?.share?.partitions ?? []).toSorted()
    const all = Array.from({ length: this.#run.clientPlan.inputs }, (_, partition) => partition)
    return owned.join() === all.join() ? null : `${group} have partitions ${owned}`
  }
}

function missingIn(done: string, written: readonly string[], has: (value: string) => boolean): string | null {
  const missing = written.filter(value => !has(value))
  return missing.length === 0 ? null : `${missing.length} records are not ${done}, such as ${missing[0]}`
}
