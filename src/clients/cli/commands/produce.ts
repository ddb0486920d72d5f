import { fstatSync } from 'node:fs'
import { type Command, InvalidArgumentError } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import { messageOf } from 'dmq-wire/base/errors'
import { isJson } from 'dmq-wire/base/json-text'
import { printable } from 'dmq-wire/base/printable'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { stopThenGiveUp } from '../../../shared/io/repeated-signals.ts'
import { wholeNumber } from '../arguments.ts'
import { JobAdder } from '../records/added-jobs.ts'
import { lineGroups, withoutUtf16 } from '../records/input-lines.ts'
import { type Header, jobLines, jsonLines, type LineForm, plainLines } from '../records/line-records.ts'
import { LineWriter } from '../records/line-writer.ts'
import { RecordSender, RecordWriter } from '../records/record-sender.ts'
import {
  isScheduled,
  ScheduledLines,
  type ScheduleFlags,
  timeOptions,
  withoutSchedule,
} from '../records/scheduled-lines.ts'
import { encodingLines, type SchemaFlags, schemaChoice } from '../schemas/encoding-lines.ts'
import { clusterOptions, inSession, type Session } from '../session.ts'

export type ProduceOptions = LineForm &
  SchemaFlags &
  ScheduleFlags & {
    readonly value?: string
    readonly json?: boolean
    readonly records?: boolean
    readonly text?: boolean
  }

export function produce(program: Command): void {
  recordOptions(program.command('produce <topic>'))
    .description('write records to a topic: the lines of the standard input, or one value')
    .addHelpText('after', EXPLANATION)
    .action((topic: string, _options: object, command: Command) =>
      inSession(command, session => writeRecords(session, command, topic, 'record')),
    )
}

/** Adds the options that say what is written, and when. */
export function recordOptions(command: Command): Command {
  return timeOptions(clusterOptions(command))
    .option(
      '--id <id>',
      'the id of a delayed job or record, by which it is replaced, rescheduled or canceled',
      wholeText,
    )
    .option('--value <text>', 'send this value, instead of reading the standard input', wholeText)
    .option(
      '-k, --key <text>',
      'the key of all records; with --key-separator, of the lines without one',
      wholeText,
    )
    .option('--records', 'each line is a record with its key and headers, as dmq consume --json prints it')
    .option('--key-separator <text>', 'each line begins with a key, up to this', separatorOf)
    .option('-H, --header <name=value>', 'a header; may be repeated', headerOf, [])
    .option(
      '-p, --partition <n>',
      'the partition (default: by the hash of the key, as Kafka clients do)',
      wholeNumber,
    )
    .option(
      '--keep-bytes',
      'keep a byte order mark at the start, and \\r at the ends of lines; take UTF-16 and zero bytes as they are',
    )
    .option(
      '--schema <latest|id>',
      'values are JSON, and are encoded with the latest schema of the subject TOPIC-value, or with this one',
      schemaChoice,
    )
    .option('--key-schema <latest|id>', 'the same for keys, with the subject TOPIC-key', schemaChoice)
    .option('--message <name>', 'which message of a Protobuf schema a value is (default: its first)')
    .option('--key-message <name>', 'the same for keys')
    .hook('preAction', checkOptions)
}

/** `dmq produce --json` is the other end of `dmq consume --json`. Jobs are JSON anyway, so there that flag is only about the output. */
function readsRecords(command: Command): boolean {
  const { value, json, records } = command.optsWithGlobals<ProduceOptions>()
  return value === undefined && (records === true || (json === true && command.name() === 'produce'))
}

function checkOptions(command: Command): void {
  const options = command.optsWithGlobals<ProduceOptions>()
  const { keySeparator, keepBytes = false } = options
  if (readsRecords(command) && (keySeparator !== undefined || keepBytes))
    command.error(
      `error: ${keepBytes ? '--keep-bytes' : '--key-separator'} is for plain lines, and here each line is a record in JSON`,
    )
  if ((options.message && !options.schema) || (options.keyMessage && !options.keySchema))
    command.error('error: --message needs --schema, and --key-message needs --key-schema')
  if (isScheduled(options) && options.partition !== undefined)
    command.error('error: a scheduled record goes to the partition of its key; leave out --partition')
}

/** Writes what a command with {@link recordOptions} is given. It reads no input before it has found the topic. */
export async function writeRecords(
  session: Session,
  command: Command,
  topic: string,
  noun: 'record' | 'job',
): Promise<void> {
  const options = command.optsWithGlobals<ProduceOptions>()
  const { value, keepBytes = false } = options
  const hasRecords = readsRecords(command)
  const told = new Set<string>()
  const doubt = (text: string): void => {
    if (!told.has(text)) session.note('DOUBTFUL_LINE', text)
    told.add(text)
  }
  const read = hasRecords
    ? jsonLines(options, doubt)
    : plainLines({ ...options, keepBytes: keepBytes || value !== undefined }, doubt)
  const expectsJson = noun === 'job' && options.text !== true
  if (expectsJson && value !== undefined && !isJson(value))
    doubt('the value is not valid JSON. It is sent as it is, and workers of dmq-queue reject it')
  const checked = expectsJson && value === undefined && !hasRecords ? jobLines(read) : read
  const encoded = await encodingLines(checked, session.verbatim, topic, options)
  const scheduled = isScheduled(options) ? new ScheduledLines(encoded, options) : null
  const adder = noun === 'job' ? new JobAdder(topic, options) : undefined
  const sender = new RecordSender(
    session,
    adder ?? new RecordWriter(scheduled === null ? topic : queueLogNameOf(topic)),
  )
  const writer = new LineWriter(sender, scheduled?.read ?? encoded)
  try {
    // An unknown topic is told at once, and not when the first line comes.
    await sender
      .open()
      .catch(error => Promise.reject(scheduled === null || adder ? error : withoutSchedule(error, topic)))
    if (value === undefined) await writeInput(writer, keepBytes ? process.stdin : withoutUtf16(process.stdin))
    else await writer.write([Buffer.from(value)])
  } finally {
    writer.close()
  }

  const duplicates = adder?.duplicates ?? 0
  const written = writer.written - duplicates
  const id = writer.written === 1 ? scheduled?.lastId : undefined
  const done = scheduled !== null ? 'scheduled for' : noun === 'job' ? 'sent to' : 'written to'
  const withId = id === undefined ? '' : `, with the id ${printable(id)}`
  const taken =
    duplicates === 0
      ? ''
      : `\nnot sent, since unfinished jobs have the same ids: ${counted(duplicates, noun)}`
  const isDuplicate = written === 0 && duplicates === 1
  session.print({ written, id, ...(duplicates > 0 && { duplicates, isDuplicate }) }, () =>
    isDuplicate && id !== undefined
      ? `nothing was sent: the id ${printable(id)} is taken`
      : `${counted(written, noun)} ${done} ${topic}${withId}${taken}`,
  )
}

const EXPLANATION = `
A line ends with \\n or \\r\\n, and keeps its bytes, whatever their encoding. With --json each line is a record, as
dmq consume --json prints it. Writing stops at a line that is refused. With --delay, --at or --id, records wait in the
topic TOPIC.scheduled, which dmq queue create makes.

Examples:
  dmq produce orders --key o-1 --value '{"sum":12}'
  cat orders.txt | dmq produce orders --key-separator :
  dmq produce orders --schema latest --value '{"id":7}'
  dmq produce orders --value '{"remind":7}' --delay 3d --id remind-7
  tail -f app.log | dmq produce logs
  dmq consume orders --json | dmq produce copies --json`

/** Writes the standard input. After a signal it writes what it has read; after a second one it waits no more. */
async function writeInput(writer: LineWriter, input: AsyncIterable<Buffer>): Promise<void> {
  const interrupted = new RequestFailed('INTERRUPTED', 'stopped by a signal')
  const stop = new AbortController()
  const givenUp = Promise.withResolvers<never>()
  const onSignal = stopThenGiveUp(
    () => stop.abort(),
    () => givenUp.reject(interrupted),
  )
  const writeAll = async (): Promise<void> => {
    if (fstatSync(0).isDirectory()) throw new Error('it is a folder')
    for await (const lines of lineGroups(input, stop.signal)) await writer.write(lines)
    if (stop.signal.aborted) throw interrupted
  }

  // Without a terminal, SIGHUP is ignored already.
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'].filter(signal => process.listenerCount(signal) === 0)
  for (const signal of signals) process.on(signal, onSignal)
  try {
    await Promise.race([writeAll(), givenUp.promise])
  } catch (error) {
    throw writer.withProgress(
      error instanceof RequestFailed
        ? error
        : new RequestFailed('FAILED', `the input cannot be read: ${messageOf(error)}`),
    )
  } finally {
    for (const signal of signals) process.off(signal, onSignal)
  }
}

/** Node puts U+FFFD in the place of bytes of an argument that are not UTF-8. */
export function wholeText(text: string): string {
  if (!text.includes('\ufffd')) return text
  throw new InvalidArgumentError(
    'it has U+FFFD, or bytes that are not UTF-8. The standard input takes any bytes.',
  )
}

function separatorOf(text: string): string {
  if (text === '') throw new InvalidArgumentError('at least one character is expected.')
  return wholeText(text)
}

export function headerOf(text: string, before: readonly Header[]): Header[] {
  const at = wholeText(text).indexOf('=')
  if (at < 1) throw new InvalidArgumentError('name=value is expected.')
  return [...before, { name: text.slice(0, at), value: text.slice(at + 1) }]
}
