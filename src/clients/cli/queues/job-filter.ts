// The options that choose jobs.

import { type Command, InvalidArgumentError, Option } from 'commander'
import { keyInRequest } from 'dmq-wire/rest/key-in-request'
import type { DeadFilter } from 'dmq-wire/rest/letter-schemas'

export const STATE_WORDS = 'delayed: scheduled and retrying; active: running; failed: dead'

/** `jobs`: what the options choose from. */
export function filterOptions(command: Command, jobs: 'jobs' | 'dead jobs'): Command {
  return command
    .option('--name, --job-name <name>', `only ${jobs} with this name`, notEmpty)
    .option('--key <key>', 'only jobs with this key')
    .option(
      '--search <text>',
      `only ${jobs} with this text in their id, name, key, value, headers or reason`,
      notEmpty,
    )
    .option('--reason <text>', `only ${jobs} with this text in the reason of their last failure`, notEmpty)
    .option('--reason-group <row>', `only the ${jobs} that --by-reason counts in this row`, notEmpty)
    .option('--where <condition>', `only ${jobs} whose value matches, such as 'customer = "c-7"'`, notEmpty)
}

/** A shell makes an empty text of a variable that is not set, and that would match every job. */
function notEmpty(text: string): string {
  if (text === '')
    throw new InvalidArgumentError('It is empty. If it is not to select, leave the option out.')
  return text
}

/** Undefined: it takes all. */
export function filterIn({
  jobName,
  key,
  reason,
  reasonGroup,
  search,
  where,
}: DeadFilter): DeadFilter | undefined {
  const given = Object.entries({ jobName, ...keyInRequest(key), reason, reasonGroup, search, where }).filter(
    ([, text]) => text !== undefined,
  )
  return given.length === 0 ? undefined : Object.fromEntries(given)
}

export function stateOption(description: string, words: readonly string[]): Option {
  return new Option('--state <state>', description).choices(words)
}
