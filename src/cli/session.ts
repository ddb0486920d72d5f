import { type Command, InvalidArgumentError } from 'commander'
import { readServices } from '../io/services.ts'
import { RestClient } from './rest-client.ts'

export const DEFAULT_BOOTSTRAP = 'http://localhost:9091,http://localhost:9092,http://localhost:9093'

/** Everything that a command needs to talk to a cluster, and to the user or a program that reads the output. */
export type Session = {
  readonly client: RestClient
  readonly print: (value: unknown, forPeople: () => string) => void
  /** Prints something that must be known about the answer, on the standard error output. */
  readonly note: (code: string, message: string) => void
  /** Time for which to try. */
  readonly timeoutMs: number
}

/** Adds the options that all cluster commands share. */
export function clusterOptions(command: Command): Command {
  return command
    .option(
      '-b, --bootstrap <urls>',
      'metadata nodes to ask, with commas (DMQ_BOOTSTRAP)',
      process.env.DMQ_BOOTSTRAP || DEFAULT_BOOTSTRAP,
    )
    .option(
      '--services <file>',
      'take the metadata nodes from this services.json instead (DMQ_SERVICES)',
      process.env.DMQ_SERVICES || undefined,
    )
    .option('--timeout <ms>', 'how long to try, over a failover as well', wholeNumber, 10_000)
    .option('--json', 'print JSON')
}

/** Runs one command with a client, and closes it. */
export async function inSession(command: Command, work: (session: Session) => Promise<void>): Promise<void> {
  const { timeout, json } = command.optsWithGlobals<{ timeout: number; json?: boolean }>()
  const client = new RestClient(metadataUrls(command), timeout)
  const print: Session['print'] = (value, forPeople) => {
    process.stdout.write(`${json === true ? JSON.stringify(value, null, 2) : forPeople()}\n`)
  }
  const note: Session['note'] = (code, message) => {
    const text = json === true ? JSON.stringify({ note: { code, message } }) : `dmq: ${message}`
    process.stderr.write(`${text}\n`)
  }

  try {
    await work({ client, print, note, timeoutMs: timeout })
  } finally {
    client.close()
  }
}

/** Returns the metadata nodes to ask. An option on the command line goes before the environment: else a command would reach another cluster. */
function metadataUrls(command: Command): string[] {
  const { bootstrap, services } = command.optsWithGlobals<{ bootstrap: string; services?: string }>()
  const namesNodes = isTyped(command, 'bootstrap')
  if (namesNodes && isTyped(command, 'services'))
    command.error(
      'error: -b, --bootstrap and --services both name the metadata nodes to ask. Leave one of them out.',
    )

  if (services !== undefined && !namesNodes) return readServices(services).metadata.map(({ url }) => url)
  return bootstrap.split(',').map(text => nodeUrl(text.trim()) ?? noAddress(command, text))
}

/** Returns whether an option stands on the command line. Otherwise its value is from the environment, or its default. */
export function isTyped(command: Command, option: string): boolean {
  return command.getOptionValueSourceWithGlobals(option) === 'cli'
}

/** Reads `http://host:9091`, or `host:9091` for short; null: it is neither. */
export function nodeUrl(text: string): string | null {
  const url = /^(\[[\da-f:.]+\]|[\w.-]+):\d{1,5}\/?$/i.test(text) ? `http://${text}` : text
  return /^https?:\/\//.test(url) && URL.canParse(url) ? url.replace(/\/$/, '') : null
}

/** Reports a wrong address. The option's own check cannot do it: it never sees the value of DMQ_BOOTSTRAP. */
function noAddress(command: Command, text: string): never {
  return command.error(
    `error: -b, --bootstrap (DMQ_BOOTSTRAP): ${JSON.stringify(text)} is no address of a metadata node; http://host:9091 or host:9091 is expected, several with commas.`,
  )
}

export function wholeNumber(text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text)
  throw new InvalidArgumentError('a whole number is expected.')
}
