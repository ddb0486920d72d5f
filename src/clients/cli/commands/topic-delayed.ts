import { type Command, Option } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import { printable } from 'dmq-wire/base/printable'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { timeText } from 'dmq-wire/base/time-text'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { ScheduleView } from 'dmq-wire/rest/routes/schedules'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { wholeNumber } from '../arguments.ts'
import { storageClient } from '../queues/queue-access.ts'
import { cell, ID_LENGTH, UNCHANGED } from '../queues/queue-texts.ts'
import { RecordSender, RecordWriter } from '../records/record-sender.ts'
import { withoutSchedule } from '../records/scheduled-lines.ts'
import type { Session } from '../session.ts'
import { clusterOptions, inSession } from '../session.ts'
import { table } from '../table.ts'

type Flags = {
  readonly limit: number
  readonly cancel?: string
  readonly cancelAll?: boolean
  readonly yes?: boolean
}

export function delayedRecords(group: Command): void {
  clusterOptions(group.command('delayed <name>'))
    .description('list the delayed records of a topic, or cancel them')
    .option('-n, --limit <n>', 'how many to list, from the next one on; up to 1,000', wholeNumber, 20)
    .option('--cancel <id>', 'cancel the record with this id')
    .addOption(new Option('--cancel-all', 'cancel all of them, with --yes').conflicts('cancel'))
    .option('--yes', 'do it')
    .addHelpText(
      'after',
      '\nExamples:\n  dmq topic delayed orders\n  dmq topic delayed orders --cancel remind-7',
    )
    .action((name: string, flags: Flags, command: Command) =>
      inSession(command, session => {
        const work = flags.cancel !== undefined ? cancelOne : flags.cancelAll ? cancelAll : list
        return work(session, name, flags).catch(error => Promise.reject(withoutSchedule(error, name)))
      }),
    )
}

async function shown(
  session: Session,
  name: string,
  query: { readonly id?: string; readonly limit?: number },
): Promise<ScheduleView> {
  const params = { topic: queueLogNameOf(name) }
  return session.client.call(routes.relayedShowSchedule, { params, query: { ...query, onlyRecords: true } })
}

async function list(session: Session, name: string, { limit }: Flags): Promise<void> {
  const { count, jobs: records } = await shown(session, name, { limit })
  const rows = records.map(({ id, dueAt, key, value }) => [
    cell(id, ID_LENGTH),
    timeText(dueAt),
    cell(key, 30),
    cell(value),
  ])
  const head = `${name} has ${counted(count, 'delayed record')}`
  session.print({ count, records }, () =>
    count === 0 ? head : `${head}\n\n${table(['ID', 'DUE', 'KEY', 'VALUE'], rows)}`,
  )
}

async function cancelOne(session: Session, name: string, { cancel: id }: Flags): Promise<void> {
  // A tombstone would also remove a scheduled job of the queue.
  if ((await shown(session, name, { id: id! })).jobs.length === 0)
    throw new RequestFailed('UNKNOWN_JOB', `${name} has no delayed record with the id ${JSON.stringify(id)}`)
  const sender = new RecordSender(session, new RecordWriter(queueLogNameOf(name)))
  const [result] = await sender.send([JSON.stringify({ key: id, value: null })]).finally(() => sender.close())
  if ('error' in result!) throw new RequestFailed(result.error.code, result.error.message)
  session.print({ cancelled: 1 }, () => `the delayed record ${printable(id!)} is cancelled`)
}

async function cancelAll(session: Session, name: string, { yes = false }: Flags): Promise<void> {
  let cancelled = yes ? 0 : (await shown(session, name, {})).count
  for (let isDone = !yes; !isDone;) {
    const step = await (await storageClient(session)).call(routes.cancelDelayedRecords, {
      params: { topic: queueLogNameOf(name) },
    })
    cancelled += step.count
    isDone = step.isDone
  }
  const count = counted(cancelled, 'delayed record')
  session.print({ cancelled, isDone: yes }, () =>
    yes ? `${count} cancelled` : `${count} would be cancelled\n\n${UNCHANGED}`,
  )
}
