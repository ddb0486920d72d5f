import { CommanderError } from 'commander'
import { isExplained, messageOf } from 'dmq-wire/base/errors'
import { printableLines } from 'dmq-wire/base/printable'
import type { ErrorView } from 'dmq-wire/rest/client/request-failed'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'

const IF_UNREACHABLE = 'See whether DMQ runs there, or name the REST address of a metadata node with -b'

/**
 * Returns an error in the shape of the REST contract. Beside the codes of its table there are UNREACHABLE (no node answered),
 * USAGE (the command line is wrong) and FAILED (this process cannot go on: a file, a folder).
 */
export function failureOf(error: unknown): ErrorView {
  if (error instanceof RequestFailed) {
    const { code, details } = error
    const message = code === 'UNREACHABLE' ? `${error.message}. ${IF_UNREACHABLE}` : error.message
    return { code, message, ...(details === undefined ? {} : { details }) }
  }
  if (error instanceof CommanderError) return { code: 'USAGE', message: usageText(error) }
  if (isExplained(error)) return { code: 'FAILED', message: messageOf(error) }
  return { code: 'INTERNAL', message: messageOf(error), details: { stack: (error as Error).stack ?? null } }
}

/** Returns the error as one line of JSON. So a program can find it even if notes were printed before. */
export function failureJson(error: unknown): string {
  return JSON.stringify({ error: failureOf(error) })
}

/** Explains a wrong command line. A command group that was called without a command shows only its help. */
function usageText({ code, message }: CommanderError): string {
  if (code === 'commander.help') return 'which command? --help lists what is possible'
  return withoutValue(message).replace(/^error: /, '')
}

/** Returns the parser's complaint as people see it. */
export function usageError(text: string): string {
  return printableLines(withoutValue(text))
}

/** Leaves the value out of an error about an unknown option: `--cluster-kye=…` would show a secret. */
function withoutValue(text: string): string {
  return text.replace(/(unknown option '[^=']*)=.*'/, "$1'")
}
