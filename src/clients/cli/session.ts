import type { Command } from 'commander'
import { clusterIn, parseAddresses } from 'dmq-wire/base/client-variables'
import { nodeUrl } from 'dmq-wire/base/node-address'
import { printable, printableValue } from 'dmq-wire/base/printable'
import type { Transport } from 'dmq-wire/rest/client/call'
import { HttpClient } from '../../shared/io/http-client.ts'
import { readServices } from '../../shared/io/services.ts'
import type { RestClient } from '../../shared/protocol/rest/client/client.ts'
import { duration } from './arguments.ts'
import { clusterClient } from './cluster-client.ts'
import type { Credentials } from './login/credentials.ts'
import { credentialsFor } from './login/credentials.ts'
import { DEFAULT_BOOTSTRAP, savedLoginFor } from './login/login-file.ts'
import { CONNECTION_OPTIONS, OWN_OPTIONS } from './option-order.ts'
import { printJson, printText } from './output.ts'

/** The storage nodes of `dmq up`. */
const DEFAULT_STORAGE = ['http://localhost:8081', 'http://localhost:8082', 'http://localhost:8083']

/** Everything that a command needs to talk to a cluster, and to the user or a program that reads the output. */
export type Session = {
  readonly client: RestClient
  /** The same, but the texts in its answers are not escaped: for schemas, which have lines, and for ids that go into a later request. */
  readonly verbatim: RestClient
  readonly credentials: Credentials
  readonly print: (value: unknown, forPeople: () => string) => void
  /** The same for one of many values: its JSON takes one line. */
  readonly printLine: Session['print']
  /** Prints something that must be known about the answer, on the standard error output. */
  readonly note: (code: string, ...lines: string[]) => void
  /** Addresses at which storage nodes may be, for when no metadata node tells. */
  readonly storageUrls: readonly string[]
  /** Time for which to try. */
  readonly timeoutMs: number
}

/** Adds the options that all cluster commands share. */
export function clusterOptions(command: Command): Command {
  return tlsOptions(command)
    .optionsGroup(CONNECTION_OPTIONS)
    .option(
      '-b, --bootstrap <urls>',
      'comma-separated URLs of metadata nodes (DMQ_BOOTSTRAP)',
      clusterIn(process.env).bootstrap ?? DEFAULT_BOOTSTRAP,
    )
    .option(
      '--services <file>',
      'take the metadata nodes from this services.json instead (DMQ_SERVICES)',
      process.env.DMQ_SERVICES || undefined,
    )
    .option(
      '--timeout <ms>',
      'how long to retry, also through a failover: 30s, or milliseconds',
      duration,
      10_000,
    )
    .optionsGroup(OWN_OPTIONS)
    .option('--json', 'print JSON')
}

export function tlsOptions(command: Command): Command {
  return command
    .optionsGroup(CONNECTION_OPTIONS)
    .option(
      '--ca-file <file>',
      'use TLS, and trust the CA certificates in this file (DMQ_CA_FILE)',
      clusterIn(process.env).caFile,
    )
    .option(
      '--tls-dir <folder>',
      'log in with the certificate of a user or a node in this folder (DMQ_TLS_DIR)',
      clusterIn(process.env).tlsDir,
    )
    .optionsGroup(OWN_OPTIONS)
}

/** Runs one command with a client, and closes it. `authorization` takes the place of any other login. */
export async function inSession(
  command: Command,
  work: (session: Session) => Promise<void>,
  authorization?: string,
): Promise<void> {
  const { timeout, json } = command.optsWithGlobals<{ timeout: number; json?: boolean }>()
  const named = nodesToAsk(command)
  const isNamed =
    isTyped(command, 'bootstrap') ||
    named.urls.join() !== DEFAULT_BOOTSTRAP ||
    command.optsWithGlobals().services !== undefined
  const saved = savedLoginFor(isNamed ? named.urls : null)
  const urls = isNamed || saved === null ? named.urls : saved.bootstrap
  const storageUrls =
    urls.join().replaceAll('https:', 'http:') === named.urls.join() ? named.storageUrls : urls
  const credentials = credentialsFor(command.optsWithGlobals(), urls, saved, authorization)
  const http = new HttpClient(credentials.http)
  const client = clusterClient(urls, timeout, json === true ? http : escaping(http))
  const print: Session['print'] = (value, forPeople) =>
    json === true ? printJson(JSON.stringify(value, null, 2)) : printText(forPeople())
  const note: Session['note'] = (code, ...lines) =>
    json === true
      ? printJson(JSON.stringify({ note: { code, message: lines.join('\n') } }), process.stderr)
      : printText(`dmq: ${lines.map(printable).join('\n')}`, process.stderr)

  try {
    await work({
      client,
      verbatim: client.with({ http }),
      credentials,
      print,
      printLine: (value, forPeople) =>
        json === true ? printJson(JSON.stringify(value)) : printText(forPeople()),
      note,
      storageUrls,
      timeoutMs: timeout,
    })
  } finally {
    http.close()
  }
}

/** Answers hold text from clients. It is escaped before any command puts it into lines and columns. */
function escaping(http: Transport): Transport {
  return {
    async send(request) {
      const answer = await http.send(request)
      return { ...answer, body: printableValue(answer.body) }
    },
  }
}

/** Returns the metadata nodes to ask, and what is known of storage nodes. An option on the command line goes before the environment: else a command would reach another cluster. */
function nodesToAsk(command: Command): { urls: string[]; storageUrls: string[] } {
  const { bootstrap, services } = command.optsWithGlobals<{ bootstrap: string; services?: string }>()
  const namesNodes = isTyped(command, 'bootstrap')
  if (namesNodes && isTyped(command, 'services'))
    command.error(
      'error: -b, --bootstrap and --services both name the metadata nodes to ask. Leave one of them out.',
    )

  if (services !== undefined && !namesNodes) {
    const { metadata, storage } = readServices(services)
    return { urls: metadata.map(({ url }) => url), storageUrls: storage.map(({ url }) => url) }
  }
  const urls = parseAddresses(bootstrap).map(text => nodeUrl(text) ?? noAddress(command, text))
  return { urls, storageUrls: bootstrap === DEFAULT_BOOTSTRAP ? DEFAULT_STORAGE : urls }
}

/** Returns whether an option stands on the command line. Otherwise its value is from the environment, or its default. */
export function isTyped(command: Command, option: string): boolean {
  return command.getOptionValueSourceWithGlobals(option) === 'cli'
}

/** Reports a wrong address. The option's own check cannot do it: it never sees the value of DMQ_BOOTSTRAP. */
function noAddress(command: Command, text: string): never {
  return command.error(
    `error: -b, --bootstrap (DMQ_BOOTSTRAP): ${JSON.stringify(text)} is not the address of a metadata node; http://host:9091 or host:9091 is expected, several with commas.`,
  )
}
