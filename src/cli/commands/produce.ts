import { type Command, InvalidArgumentError } from 'commander'
import { counted } from '../../base/counted.ts'
import { HttpClient } from '../../io/http-client.ts'
import { LINES, type NewRecordLine, type WrittenLine } from '../../protocol/rest/record-schemas.ts'
import { Rate } from '../rate.ts'
import { RequestFailed } from '../rest-client.ts'
import { clusterOptions, inSession, wholeNumber } from '../session.ts'
import { storageNodeUrls } from '../storage-nodes.ts'
import { textLines } from '../text-lines.ts'

type Header = { readonly name: string; readonly value: string }
type ProduceOptions = {
  readonly value?: string
  readonly key?: string
  readonly keySeparator?: string
  readonly header: readonly Header[]
  readonly partition?: number
  readonly json?: boolean
}

/** Limits for the records, and the characters, of one request. */
const RECORDS = 5_000
const CHARACTERS = 1_000_000
const TIMEOUT_MS = 60_000

export function produce(program: Command): void {
  clusterOptions(program.command('produce <topic>'))
    .description('write records to a topic: the lines of the standard input, or one value')
    .option('--value <text>', 'write this alone, and read no input')
    .option('-k, --key <text>', 'the key of all records')
    .option('--key-separator <text>', 'each line begins with a key, up to this')
    .option('-H, --header <name=value>', 'a header; may be repeated', headerOf, [])
    .option('-p, --partition <n>', 'else keys decide, as with all Kafka clients', wholeNumber)
    .addHelpText(
      'after',
      '\nA line ends with \\n, and with no other character.\nWith --json each line is a record, as dmq consume --json prints it.\n\nExamples:\n  dmq produce orders --key o-1 --value \'{"sum":12}\'\n  cat orders.txt | dmq produce orders --key-separator :\n  dmq consume orders --json | dmq produce copies --json',
    )
    .action(async (topic: string, options: ProduceOptions, command: Command) => {
      const { json = false } = command.optsWithGlobals<ProduceOptions>()
      await inSession(command, async session => {
        const [node] = await storageNodeUrls(session)
        const url = `${node}/api/v1/storage/records/${encodeURIComponent(topic)}`
        const writer = new Writer(url)
        const isPiped = json && options.value === undefined

        try {
          for await (const line of input(options))
            await writer.add(isPiped ? line : JSON.stringify(recordOf(line, options)))
          await writer.flush()
        } finally {
          writer.close()
        }

        session.print(
          { written: writer.written },
          () => `${counted(writer.written, 'record')} written to ${topic}`,
        )
      })
    })
}

function headerOf(text: string, before: readonly Header[]): Header[] {
  const at = text.indexOf('=')
  if (at < 1) throw new InvalidArgumentError('name=value is expected.')
  return [...before, { name: text.slice(0, at), value: text.slice(at + 1) }]
}

async function* input({ value }: ProduceOptions): AsyncGenerator<string> {
  if (value !== undefined) yield value
  else yield* textLines(process.stdin)
}

function recordOf(
  line: string,
  { key = null, keySeparator, header, partition }: { key?: string | null } & Omit<ProduceOptions, 'key'>,
): NewRecordLine {
  const at = keySeparator === undefined ? -1 : line.indexOf(keySeparator)
  const record =
    at < 0 ? { key, value: line } : { key: line.slice(0, at), value: line.slice(at + keySeparator!.length) }
  return { ...record, headers: [...header], ...(partition === undefined ? {} : { partition }) }
}

/** Sends lines in groups, and tells people how fast it goes. */
class Writer {
  readonly #http = new HttpClient()
  readonly #url: string
  readonly #rate = new Rate()
  #lines: string[] = []
  #characters = 0
  written = 0

  constructor(url: string) {
    this.#url = url
  }

  async add(line: string): Promise<void> {
    this.#lines.push(line)
    this.#characters += line.length
    if (this.#lines.length >= RECORDS || this.#characters >= CHARACTERS) await this.flush()
  }

  async flush(): Promise<void> {
    if (this.#lines.length === 0) return
    const body = this.#lines.join('\n')
    this.#lines = []
    this.#characters = 0

    const headers = { 'content-type': LINES }
    const request = { method: 'POST', url: this.#url, body, headers, timeoutMs: TIMEOUT_MS } as const
    const { status, body: answer } = await this.#http.send(request)
    if (status !== 200) throw failed((answer as Failed).error)

    // An answer of a single line is parsed already: it is JSON by itself.
    const lines = typeof answer === 'string' ? answer.trim().split('\n').map(parsed) : [answer as WrittenLine]
    const fault = lines.find(line => 'error' in line)
    const written = lines.filter(line => !('error' in line)).length
    this.written += written
    this.#rate.add(written)
    if (fault !== undefined && 'error' in fault) throw failed(fault.error, this.written)
  }

  close(): void {
    this.#rate.end()
    this.#http.close()
  }
}

type Failed = { readonly error: { readonly code: string; readonly message: string } }

function parsed(line: string): WrittenLine {
  return JSON.parse(line) as WrittenLine
}

function failed({ code, message }: Failed['error'], written = 0): RequestFailed {
  return new RequestFailed(
    code,
    written === 0 ? message : `${message} (${counted(written, 'record')} written before)`,
  )
}
