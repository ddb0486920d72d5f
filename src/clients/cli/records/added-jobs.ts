// The lines of `dmq job send`, as a queue takes them.

import { randomUUID } from 'node:crypto'
import { unwrap } from 'dmq-wire/base/result'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { ChangeWriter } from 'dmq-wire/rest/client/change-writer'
import type { Failover, WriteOutcome } from 'dmq-wire/rest/client/idempotent-writer'
import { idRuleOf } from 'dmq-wire/rest/id-rule'
import { NO_PARTITION } from 'dmq-wire/rest/job-limits'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { NAME_HEADER } from 'dmq-wire/rest/status-limits'
import type { LineStore } from './record-sender.ts'
import { isScheduled, type ScheduleFlags } from './scheduled-lines.ts'

type Line = {
  readonly key?: Content
  readonly value?: Content
  readonly headers?: readonly { name: string; value: Content }[]
}

const { id: ID, key: KEY, delay: DELAY, deliverAt: DELIVER_AT } = SCHEDULE_HEADERS

/** Adds the records that were made for the topic of a queue, or for its schedule, as jobs. */
export class JobAdder implements LineStore {
  /** The lines that were not stored, since unfinished jobs have their ids. */
  duplicates = 0
  readonly #writer: ChangeWriter
  readonly #flags: ScheduleFlags

  constructor(queue: string, flags: ScheduleFlags) {
    this.#writer = new ChangeWriter(queue)
    this.#flags = flags
  }

  async write(lines: readonly string[], failover: Failover): Promise<WriteOutcome> {
    if (lines.length === 0) return { ...(await this.#writer.write([], failover)), results: [] }
    const changes = lines.map(line => JSON.stringify({ add: this.#jobOf(JSON.parse(line)) }))
    const outcome = await this.#writer.write(changes, failover)
    const results = outcome.results.map(({ error }, i) =>
      error ? { error: { ...error, line: i + 1 } } : { partition: NO_PARTITION, offset: -1 },
    )
    this.duplicates += outcome.results.filter(({ duplicateOf }) => duplicateOf !== undefined).length
    return { ...outcome, results }
  }

  #jobOf({ key = null, value = null, headers: all = [] }: Line): object {
    const header = (name: string): Content | undefined => all.findLast(one => one.name === name)?.value
    const isDelayed = isScheduled(this.#flags)
    const fields: readonly string[] = isDelayed ? [NAME_HEADER, KEY, DELAY, DELIVER_AT] : [NAME_HEADER, ID]
    const job = {
      name: header(NAME_HEADER),
      value,
      headers: all.filter(({ name }) => !fields.includes(name)),
    }
    if (!isDelayed) return { ...job, id: header(ID) ?? randomUUID(), key }
    const { id, delay: delayMs, at: deliverAt } = this.#flags
    return { ...job, id: key, key: header(KEY), delayMs, deliverAt, ...unwrap(idRuleOf({ id })) }
  }
}
