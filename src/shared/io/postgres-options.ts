import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { type ConnectionOptions, checkServerIdentity } from 'node:tls'
import { FatalError, messageOf } from 'dmq-wire/base/errors'
import { readTextFile } from 'dmq-wire/io/text-file'
import type { Options } from 'postgres'
import type { PostgresAddress, PostgresTls } from './postgres-url.ts'

/**
 * Returns the options with which the package `postgres` connects to an address. It is never given the URL: it reads
 * that in a way of its own, and would drop what it does not know. Throws if a certificate cannot be read.
 */
export function postgresOptions(
  address: PostgresAddress,
  settings: Readonly<Record<string, string>>,
): Options<Record<string, never>> {
  const { hosts, ports, database, username, password, tls, target, prepares } = address
  const portOf = (i: number): number => ports[i] ?? ports[0] ?? Number(process.env.PGPORT ?? 5_432)
  const isSocket = hosts[0]?.startsWith('/') === true
  const lists = { host: hosts, port: hosts.map((_, i) => portOf(i)) }

  return {
    ...(isSocket
      ? { path: `${hosts[0]}/.s.PGSQL.${portOf(0)}` }
      : hosts.length > 0
        ? lists
        : { port: portOf(0) }),
    ...(database === null ? {} : { database }),
    ...(username === null ? {} : { username }),
    ...(password === null ? {} : { password }),
    ...(target === null ? {} : { target_session_attrs: target }),
    // As in libpq, a socket of this machine has no TLS.
    ssl: isSocket ? false : sslOf(tls, hosts),
    ...(tls.isDirect ? { sslnegotiation: 'direct' } : {}),
    prepare: prepares,
    connection: { ...settings, ...address.settings },
    max: 1,
    idle_timeout: 0,
    max_lifetime: null,
    connect_timeout: 10,
    onnotice: () => {},
  } as Options<Record<string, never>>
}

function sslOf(tls: PostgresTls, hosts: readonly string[]): false | 'prefer' | ConnectionOptions {
  const { mode, cert, key, keyPassword, crl, minVersion, maxVersion } = tls
  if (mode === 'disable') return false
  if ((mode === 'allow' || mode === 'prefer') && cert === undefined) return 'prefer'

  const verifies = mode === 'verify-ca' || mode === 'verify-full'
  const usual = join(homedir(), '.postgresql', 'root.crt')
  const root = verifies ? (tls.rootCert ?? (existsSync(usual) ? usual : undefined)) : undefined
  // Anybody gets a certificate from the system's authorities, so with these the name is always checked.
  const checksName = mode === 'verify-full' || root === undefined
  return {
    rejectUnauthorized: verifies,
    // The driver does not tell Node the name of a server that is given by its address.
    checkServerIdentity(name, certificate) {
      const faults = (hosts.includes(name) || hosts.length === 0 ? [name] : hosts).map(host =>
        checkServerIdentity(host, certificate),
      )
      return checksName && !faults.includes(undefined) ? faults[0] : undefined
    },
    ca: contentOf(root),
    cert: contentOf(cert),
    key: contentOf(key),
    crl: contentOf(crl),
    passphrase: keyPassword,
    minVersion: minVersion as ConnectionOptions['minVersion'],
    maxVersion: maxVersion as ConnectionOptions['maxVersion'],
  }
}

function contentOf(path: string | undefined): Buffer | undefined {
  try {
    return path === undefined ? undefined : Buffer.from(readTextFile(path))
  } catch (error) {
    throw new FatalError(
      `the URL of PostgreSQL names a file for TLS that cannot be read (${messageOf(error)})`,
    )
  }
}
