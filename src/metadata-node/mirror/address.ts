import { FatalError } from 'dmq-wire/base/errors'
import { withHome } from 'dmq-wire/io/text-file'
import type { Credentials, PostgresAddress } from '../../shared/io/postgres-url.ts'
import { isPostgresUrl, postgresAddress } from '../../shared/io/postgres-url.ts'

/** Address of the mirror. `shown` is for people, and has no password. */
export type MirrorAddress =
  | { readonly kind: 'sqlite'; readonly path: string; readonly shown: string }
  | ({ readonly kind: 'postgres' } & PostgresAddress)

/** Reads `sqlite:PATH` or `postgres://…`, either of them also as JDBC writes it. User and password in the URL take precedence over `credentials`. */
export function mirrorAddress(given: string, credentials?: Credentials): MirrorAddress {
  if (isPostgresUrl(given)) return { kind: 'postgres', ...postgresAddress(given, credentials) }
  const [, scheme, rest = ''] = /^(?:jdbc:)?([a-z][a-z\d+]{0,11}):(.*)$/s.exec(given) ?? []
  if (scheme === 'sqlite') return sqliteAddress(rest)

  // The address may hold a password: it is not repeated.
  const shown = scheme === undefined ? 'something without a scheme' : JSON.stringify(`${scheme}:…`)
  throw new FatalError(`the mirror is "sqlite:PATH" or "postgres://…"; ${shown} was given`)
}

/** Returns whether an address names a database that the mirror can be in. */
export function isMirrorAddress(given: string): boolean {
  return isPostgresUrl(given) || /^(jdbc:)?sqlite:/.test(given)
}

function sqliteAddress(path: string): MirrorAddress {
  if (path === '' || path === ':memory:')
    throw new FatalError(
      'the mirror in SQLite needs a file: sqlite:PATH, as in sqlite:/var/lib/dmq/mirror.db',
    )
  return { kind: 'sqlite', path: withHome(path), shown: `sqlite:${path}` }
}
