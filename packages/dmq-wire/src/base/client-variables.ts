// The environment variables that tell a client where the cluster is, and how to log in. The command `dmq` and `dmq-bullmq/register` read them.

import { FatalError } from './errors.ts'

export type Environment = Readonly<Record<string, string | undefined>>

export type EnvironmentLogin =
  { readonly token: string } | { readonly user: string; readonly password: string }

/** An empty variable counts as not set. */
export function clusterIn(env: Environment): Record<'bootstrap' | 'caFile' | 'tlsDir', string | undefined> {
  return {
    bootstrap: env.DMQ_BOOTSTRAP || undefined,
    caFile: env.DMQ_CA_FILE || undefined,
    tlsDir: env.DMQ_TLS_DIR || undefined,
  }
}

/** A token goes before a password. Throws {@link FatalError}. */
export function loginIn({ DMQ_TOKEN, DMQ_USER, DMQ_PASSWORD }: Environment): EnvironmentLogin | null {
  if (DMQ_TOKEN?.trim()) return { token: DMQ_TOKEN.trim() }
  if (DMQ_USER && !DMQ_PASSWORD) throw new FatalError('DMQ_USER is set, and DMQ_PASSWORD is not')
  return DMQ_USER ? { user: DMQ_USER, password: DMQ_PASSWORD! } : null
}

/** Splits a list of addresses at commas and blanks. */
export function parseAddresses(list: string): string[] {
  return list.replace(/^[\s,]+|[\s,]+$/g, '').split(/[\s,]+/)
}
