import { randomUUID } from 'node:crypto'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { commandLine } from 'dmq-wire/base/command-line'
import { parseDelay, parseDueTime } from 'dmq-wire/base/due-time'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { type Result, unwrap } from 'dmq-wire/base/result'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { LineReader } from './line-records.ts'

/** `delay`: milliseconds. `at`: epoch milliseconds. */
export type ScheduleFlags = { readonly delay?: number; readonly at?: number; readonly id?: string }

function checked(read: Result<number>): number {
  return unwrap(read, message => new InvalidArgumentError(`${message}.`))
}

export function timeOptions(command: Command): Command {
  return command
    .option('--delay <duration>', 'deliver it after this delay, such as 90s or 3d', text =>
      checked(parseDelay(text)),
    )
    .addOption(
      new Option('--at <time>', 'deliver it at this time, such as 2026-12-24T18:00:00Z')
        .argParser(text => checked(parseDueTime(text)))
        .conflicts('delay'),
    )
}

export function isScheduled({ delay, at, id }: ScheduleFlags): boolean {
  return (delay ?? at ?? id) !== undefined
}

/** Turns the records for a topic into those of its schedule. */
export class ScheduledLines {
  lastId: string | undefined
  readonly read: LineReader

  constructor(read: LineReader, { delay = 0, at, id }: ScheduleFlags) {
    const time =
      at === undefined
        ? { name: SCHEDULE_HEADERS.delay, value: `${delay}` }
        : { name: SCHEDULE_HEADERS.deliverAt, value: new Date(at).toISOString() }
    this.read = (line, isFirst) => {
      const record = read(line, isFirst)
      if (record === null || typeof record === 'string') return record
      const { key = null, value = null, headers = [] } = record
      if (value === null)
        return 'a record without a value cannot be delayed: in the topic of delayed jobs, a null value cancels'
      if (id !== undefined && this.lastId !== undefined)
        return '--id names one record, and this one would replace the first. Leave it out, and each gets its own'
      this.lastId = id ?? randomUUID()
      const keys = key === null ? [] : [{ name: SCHEDULE_HEADERS.key, value: key }]
      return { key: this.lastId, value, headers: [...headers, time, ...keys] }
    }
  }
}

/** Puts the error for a schedule that does not exist into the words of its user. */
export function withoutSchedule(error: unknown, topic: string): unknown {
  if (!(error instanceof RequestFailed && error.code === 'UNKNOWN_TOPIC')) return error
  return error.reworded({
    message: `${topic} has no schedule: the topic ${queueLogNameOf(topic)} does not exist. ${commandLine('queue create', [topic])} adds it`,
  })
}
