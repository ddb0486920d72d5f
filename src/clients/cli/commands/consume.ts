import { type Command, Option } from 'commander'
import { commandLine } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import { timeText } from 'dmq-wire/base/time-text'
import { bytesOf } from 'dmq-wire/rest/record-line'
import type { Content, Decoded, RecordLine } from 'dmq-wire/rest/record-schemas'
import { positionText } from '../../../shared/base/position-text.ts'
import { wholeNumber } from '../arguments.ts'
import { printJson, printText } from '../output.ts'
import { Rate } from '../rate.ts'
import { type RecordQuery, RecordStream } from '../records/record-stream.ts'
import { clusterOptions, inSession } from '../session.ts'

type ConsumeOptions = {
  readonly from?: string
  readonly partition?: number
  readonly limit?: number
  readonly contains?: string
  readonly where?: string
  readonly follow?: boolean
  readonly newestFirst?: boolean
  readonly values?: boolean
  readonly decode?: boolean
  readonly json?: boolean
}

const ALL = 1_000_000_000
const NEWEST = 10
const LINE_END = Buffer.from('\n')

export function consume(program: Command): void {
  clusterOptions(program.command('consume <topic>'))
    .description('show the records of a topic, of all partitions, the oldest first')
    .option(
      '--from <place>',
      'earliest, latest, an offset, -10 for the ten newest, or a time as 2026-12-24T18:00:00Z or in epoch milliseconds (default: earliest; with --follow: latest)',
    )
    .option('-p, --partition <n>', 'only this partition', wholeNumber)
    .option('-n, --limit <n>', 'maximum number of records', wholeNumber)
    .option('--contains <text>', 'only records with this text in key, value or a header')
    .option('--where <comparisons>', 'only records whose value is JSON and matches; see below')
    .option('-f, --follow', 'keep printing new records, until Ctrl-C')
    .addOption(
      new Option(
        '--newest-first',
        `the newest records, and the newest of them first: ${NEWEST}, or as many as -n says`,
      ).conflicts(['from', 'follow']),
    )
    .option('--decode', 'show keys and values that have a schema as JSON; --contains and --where search that')
    .option('--values', 'print only values, one per line')
    .addHelpText('after', EXPLANATION)
    .action(async (topic: string, options: ConsumeOptions, command: Command) => {
      const { json = false, values = false } = command.optsWithGlobals<ConsumeOptions>()
      if (json && values)
        command.error('error: --json and --values are two forms of output. Leave one of them out.')
      const show = json ? showJson : values ? showValue : showRecord
      await inSession(command, async session => {
        const records = new RecordStream(session, topic, queryOf(options)).records()
        const count = await print(options.newestFirst ? reversed(records) : records, show)
        if (count === 0 && /^\d/.test(options.from ?? ''))
          session.note(
            'NO_RECORDS',
            `no record was found from ${options.from} on; ${commandLine('topic describe', [topic])} shows the offsets`,
          )
      })
    })
}

const EXPLANATION = `
--where compares fields of a JSON value with a number, "text", true, false or null. The operators are =, !=, <, <=, >, >= and exists.
Dots lead into objects and lists, and "and" joins comparisons. A record without the field does not match.
Times in ISO 8601 are compared as instants; one without a zone is in UTC.

Examples:
  dmq consume orders --from -10
  dmq consume orders --newest-first -n 20 --contains o-17
  dmq consume orders --follow --where 'total > 100 and customer.id = "c-7"'
  dmq consume orders --decode --where 'customer.name = "Shop 1"'
  dmq consume orders --where 'items.0.sku exists'
  dmq consume orders --json | dmq produce copies --json`

function queryOf(options: ConsumeOptions): RecordQuery {
  const { from, partition, limit, contains, where, follow = false, newestFirst = false } = options
  const begins = newestFirst ? `-${limit ?? NEWEST}` : from
  return {
    limit: limit ?? ALL,
    ...(begins === undefined ? {} : { from: begins }),
    ...(partition === undefined ? {} : { partition }),
    ...(contains === undefined ? {} : { filter: contains }),
    ...(where === undefined ? {} : { where }),
    ...(follow ? { live: true } : {}),
    ...(options.decode ? { decode: true } : {}),
  }
}

async function* reversed(records: AsyncIterable<RecordLine>): AsyncGenerator<RecordLine> {
  yield* (await Array.fromAsync(records)).reverse()
}

/** Resolves with the number of records. */
async function print(
  records: AsyncIterable<RecordLine>,
  show: (record: RecordLine) => void,
): Promise<number> {
  const rate = new Rate()
  let count = 0
  try {
    for await (const record of records) {
      if (process.stdout.isTTY) rate.hide()
      if (record.unreadable !== undefined && show !== showRecord) warnOfBatch(record)
      show(record)
      rate.add(1)
      count += 1
    }
    return count
  } finally {
    rate.end()
  }
}

function showJson(record: RecordLine): void {
  printJson(JSON.stringify(record))
}

/** Whoever pipes the records elsewhere would not see that some are missing. */
function warnOfBatch({ partition, offset, unreadable }: RecordLine): void {
  printText(
    printable(`dmq: partition ${partition} cannot be read at offset ${offset}: ${unreadable}`),
    process.stderr,
  )
}

/** A pipe gets the bytes of the value, and an empty line for none. */
function showValue({ partition, offset, value, decoded, unreadable }: RecordLine): void {
  if (unreadable !== undefined) return
  if (decoded?.value !== undefined && 'error' in decoded.value)
    printText(
      printable(`dmq: ${positionText({ partition, offset })} is not decoded: ${decoded.value.error}`),
      process.stderr,
    )
  const { stdout } = process
  if (stdout.isTTY) stdout.write(`${printable(textOf(value, decoded?.value))}\n`)
  else if (decoded?.value !== undefined && 'json' in decoded.value)
    stdout.write(`${textOf(value, decoded.value)}\n`)
  else stdout.write(Buffer.concat([bytesOf(value) ?? Buffer.alloc(0), LINE_END]))
}

function showRecord(record: RecordLine): void {
  const { partition, offset, timestamp, key, value, headers, decoded, unreadable } = record
  const named = headers.map(({ name, value }) => `${name}=${textOf(value)}`).join(' ')
  const content =
    unreadable === undefined
      ? explained(value, decoded?.value)
      : `(nobody can read this batch: ${unreadable})`
  const columns = [
    timeText(timestamp),
    positionText({ partition, offset }),
    explained(key, decoded?.key),
    content,
    named,
  ]
  printText(printable(columns.filter((text, i) => i < 4 || text !== '').join('  ')))
}

function explained(content: Content, decoded: Decoded | undefined): string {
  if (decoded === undefined) return textOf(content)
  const about =
    'error' in decoded ? decoded.error : `${decoded.subject} v${decoded.version}, id ${decoded.id}`
  return `${textOf(content, decoded)} (${about})`
}

/** Shows JSON and text as they are, other bytes in hexadecimal, and null as `-`. */
function textOf(content: Content, decoded?: Decoded): string {
  if (content === null) return '-'
  // The payload of a JSON Schema may have line breaks, though never inside a string.
  if (decoded !== undefined && 'json' in decoded) return decoded.json.replace(/[\r\n]/g, ' ')
  return typeof content === 'string' && decoded === undefined
    ? content
    : `0x${bytesOf(content)!.toString('hex')}`
}
