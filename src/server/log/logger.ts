import { counted } from 'dmq-wire/base/counted'
import { printableLines } from 'dmq-wire/base/printable'
import { pino } from 'pino'
import type { LogEvent } from '../../shared/base/log-events.ts'
import { readableLine } from './log-line.ts'
import { LogOutput } from './log-output.ts'

/** One event: a fixed name, a sentence for people, and fields for programs. */
export type Log = (
  level: 'debug' | 'info' | 'warn' | 'error',
  event: LogEvent,
  text: string,
  fields?: object,
) => void

export type LoggerOptions = { readonly node: string; readonly level: string; readonly format: string }

/**
 * Writes lines for people if somebody watches, and JSON lines if programs read. Lines that nobody reads are dropped, and
 * counted in the next one that is written.
 */
export function createLogger({ node, level, format }: LoggerOptions): Log {
  const { stdout } = process
  const output = new LogOutput(stdout)
  const story = format === 'story' || (format === 'auto' && stdout.isTTY === true)
  const colours = stdout.isTTY === true || process.env.FORCE_COLOR === '1'
  const asJson = stdout.isTTY === true ? printableLines : (line: string) => line
  const write = (line: string): void =>
    output.write(story ? `${readableLine(line, colours)}\n` : asJson(line))
  const logger = pino({ level, base: { node }, timestamp: pino.stdTimeFunctions.epochTime }, { write })

  let dropped = 0
  return (level, event, text, fields = {}) => {
    if (!logger.isLevelEnabled(level)) return
    if (output.isFull) {
      dropped += 1
      return
    }

    if (dropped > 0)
      logger.warn(
        { event: 'log.dropped', dropped },
        `${counted(dropped, 'line')} of this log were dropped: nobody read them`,
      )
    dropped = 0

    logger[level]({ event, ...fields }, text)
  }
}
