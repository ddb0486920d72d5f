import { type Command, InvalidArgumentError } from 'commander'
import { type Measure, parseAmount, unitsText } from 'dmq-wire/base/units'

/** Timers fire at once if they are set for longer. */
const TIMER_MS_MAX = 2 ** 31 - 1

export function wholeNumber(text: string): number {
  return amount(text, null)
}

/** Reads a whole number from 0 on, which may have a unit of its measure. */
export function amount(text: string, measure: Measure | null): number {
  const number = parseAmount(text, measure)
  if (number !== null && number >= 0 && number <= Number.MAX_SAFE_INTEGER) return Number(number)
  throw new InvalidArgumentError(
    `a whole number is expected${measure === null ? '' : `: ${unitsText(measure)}`}.`,
  )
}

export function duration(text: string): number {
  const ms = amount(text, 'ms')
  if (ms <= TIMER_MS_MAX) return ms
  throw new InvalidArgumentError('at most 24 days are expected.')
}

/** Adds the name of a group or a transactional id as an argument. {@link typedName} returns it. */
export function withName(command: Command, argument: string): Command {
  return command
    .argument(argument, 'the name; put -- before it if it begins with a dash')
    .option('--escaped', 'the name has escapes as in JSON, such as \\n and \\u0000, as lists show it')
}

export function typedName(command: Command): string {
  const [name] = command.args
  if (command.opts<{ escaped?: boolean }>().escaped !== true) return name!
  try {
    const text = JSON.parse(`"${name!.replace(/\\.|"/gs, one => (one === '"' ? '\\"' : one))}"`) as string
    if (text.isWellFormed()) return text
  } catch {}
  return command.error(
    'error: with --escaped, a backslash begins an escape of JSON, such as \\n, \\u001b or \\\\',
  )
}
