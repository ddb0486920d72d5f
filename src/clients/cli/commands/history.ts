import { type Command, InvalidArgumentError } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import { timeLike, timeText } from 'dmq-wire/base/time-text'
import type { Static } from 'typebox'
import type { HistorySchema } from '../../../shared/protocol/rest/history-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { wholeNumber } from '../arguments.ts'
import { clusterOptions, inSession, type Session } from '../session.ts'
import { table } from '../table.ts'

type PageView = Static<typeof HistorySchema>
type EntryView = PageView['entries'][number]
type HistoryOptions = { topic?: string; broker?: number; from?: number; to?: number; limit: number }

const PAGE = 1_000

export function history(program: Command): void {
  clusterOptions(program.command('history'))
    .description('show what changed, at which version, when, and by which request')
    .option('-t, --topic <name>', 'only what changed this topic, with its partitions')
    .option('-B, --broker <id>', 'only what changed this broker, or its part in partitions', wholeNumber)
    .option('--from <version>', 'from this version on, all of it; else the newest', version)
    .option('--to <version>', 'up to this version', version)
    .option('-n, --limit <n>', 'number of the newest changes, up to 1000', pageSize, 50)
    .addHelpText(
      'after',
      '\nExamples:\n  dmq history\n  dmq history --topic orders\n  dmq history --broker 102 --from 640 --to 812 --json',
    )
    .action(async (options: HistoryOptions, command: Command) => {
      const { from = 0, to = from } = options
      if (from > to) command.error(`error: --from ${from} is after --to ${to}: no version is between them.`)
      await inSession(command, async session => {
        const entries = await read(session, options)
        const filtered = options.topic !== undefined || options.broker !== undefined
        session.print(entries, () => historyTable(entries, filtered))
      })
    })
}

function version(text: string): number {
  const number = wholeNumber(text)
  if (timeLike(number)?.isCertain !== true) return number
  throw new InvalidArgumentError(
    'it looks like a time; a version is expected, as the first column of dmq history has it.',
  )
}

function pageSize(text: string): number {
  const size = wholeNumber(text)
  if (size >= 1 && size <= PAGE) return size
  throw new InvalidArgumentError(`1 to ${PAGE} is expected; --from shows all from a version on.`)
}

async function read({ client }: Session, options: HistoryOptions): Promise<EntryView[]> {
  const { limit, from, ...filter } = options
  const entries: EntryView[] = []
  let after: number | undefined

  do {
    const start = after === undefined ? { from } : { after }
    const query = {
      topic: filter.topic,
      broker: filter.broker,
      to: filter.to,
      ...start,
      limit: from === undefined ? limit : PAGE,
    }
    const page = await client.call(routes.listHistory, { query })
    entries.push(...page.entries)
    after = page.next
  } while (after !== undefined)

  return entries
}

/** Shows entries, and below each its changes of the partitions that were asked for. */
function historyTable(entries: readonly EntryView[], filtered: boolean): string {
  const rows = entries.flatMap(entry => {
    const head = [String(entry.version), timeText(entry.time), byText(entry), entry.text]
    const below = filtered ? partitionLines(entry) : []
    return [head, ...below.map(line => ['', '', '', `  ${line}`])]
  })
  return table(['VERSION', 'TIME', 'BY', 'WHAT'], rows)
}

function byText({ by, who, idempotencyKey }: EntryView): string | null {
  const cause = who === undefined ? by : `${who}, ${by}`
  return idempotencyKey === null ? cause : `${cause ?? '-'} (key ${idempotencyKey})`
}

/** Leaves out a change that the text of the entry says already. */
function partitionLines({ partitions, complete, partitionCount, text }: EntryView): string[] {
  const lines = partitions.map(change => change.text).filter(line => !text.startsWith(line))
  return complete ? lines : [...lines, `(not all: the entry changed ${counted(partitionCount, 'partition')})`]
}
