import { FatalError } from 'dmq-wire/base/errors'
import type { OptionSpec } from './options.ts'

/** Finds a password before the host of a URL, and one among its parameters. */
const PASSWORD_IN_URL = /\/\/[^/]*:.*@|[?&]\w*password=/i

/** Refuses a secret on the command line, which every user of the machine can read in the list of processes. */
export function refuseSecretFlag({ flag, env, secret }: OptionSpec, value: string | undefined): void {
  if (value === undefined || secret === undefined) return
  if (secret === 'url' && !PASSWORD_IN_URL.test(value)) return
  const what = secret === 'url' ? 'has a password in it' : 'is a secret'
  throw new FatalError(
    `--${flag} ${what}, and every user of this machine can read a command line. Set the environment variable ${env} instead`,
  )
}
