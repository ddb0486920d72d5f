import { FatalError } from 'dmq-wire/base/errors'
import { namesLoopback } from 'dmq-wire/base/loopback'
import { refusePlaceholder } from '../base/placeholder.ts'

/** A PostgreSQL server, and how to connect to it. */
export type PostgresAddress = {
  /** For people: it has neither user nor password. */
  readonly shown: string
  /** Names, addresses, or folders of sockets. Empty: the driver's default. */
  readonly hosts: readonly string[]
  readonly ports: readonly number[]
  readonly database: string | null
  readonly username: string | null
  readonly password: string | null
  readonly tls: PostgresTls
  /** The kind of server that is wanted among several (`target_session_attrs`). */
  readonly target: string | null
  /** False: no prepared statements, as some poolers need. */
  readonly prepares: boolean
  /** Settings of the session on the server. */
  readonly settings: Readonly<Record<string, string>>
}

/** `rootCert`, `cert`, `key` and `crl` are paths. */
export type PostgresTls = {
  readonly mode: (typeof MODES)[number]
  readonly isDirect: boolean
} & Partial<
  Record<
    'rootCert' | 'cert' | 'key' | 'keyPassword' | 'crl' | 'minVersion' | 'maxVersion',
    string | undefined
  >
>

export type Credentials = { readonly username: string | null; readonly password: string | null }

const MODES = ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full'] as const
const FORM = /^(jdbc:)?postgres(?:ql)?:(?:\/\/(?:([^/?]*)@)?([^/?]*))?\/?([^?]*)(?:\?(.*))?$/s

/** libpq's variables, for parameters that its URL leaves out. */
const VARIABLES = {
  sslmode: 'PGSSLMODE',
  sslrootcert: 'PGSSLROOTCERT',
  sslcert: 'PGSSLCERT',
  sslkey: 'PGSSLKEY',
  sslcrl: 'PGSSLCRL',
  sslnegotiation: 'PGSSLNEGOTIATION',
  channel_binding: 'PGCHANNELBINDING',
  gssencmode: 'PGGSSENCMODE',
}

/** Parameters of the JDBC driver by libpq's names. Its others tune the Java driver, and are left out. */
const FROM_JDBC: Readonly<Record<string, string>> = {
  ApplicationName: 'application_name',
  channelBinding: 'channel_binding',
  currentSchema: 'search_path',
  gssEncMode: 'gssencmode',
  options: 'options',
  password: 'password',
  requireAuth: 'require_auth',
  sslNegotiation: 'sslnegotiation',
  user: 'user',
}
const JDBC_TARGETS: Readonly<Record<string, string>> = {
  primary: 'primary',
  master: 'primary',
  secondary: 'standby',
  slave: 'standby',
  preferSecondary: 'prefer-standby',
  preferSlave: 'prefer-standby',
}

/** Parameters that tune a client. DMQ sets these itself. */
const TUNING =
  /^(connect_timeout|keepalives.*|keep_alive|tcp_user_timeout|idle_timeout|max|max_lifetime|max_pipeline|backoff|fetch_types|fallback_application_name|client_encoding|sslsni|sslcompression|load_balance_hosts)$/
/** Parameters that ask for a protection. One that is not understood is refused, and never dropped. */
const PROTECTION = /^(ssl|tls|require|gss|krb|channel_binding|passfile|service)/i

/** Returns whether a text is a URL of PostgreSQL, as libpq or the JDBC driver writes it. */
export function isPostgresUrl(given: string): boolean {
  return /^(jdbc:)?postgres(ql)?:/.test(given)
}

/**
 * Reads a URL as libpq does, or as the JDBC driver does if it begins with `jdbc:`. User and password in the URL go
 * before `beside`. No error repeats a part of the URL: a password with special characters may be anywhere in it.
 */
export function postgresAddress(
  given: string,
  beside: Credentials = { username: null, password: null },
  env: Readonly<Record<string, string | undefined>> = process.env,
): PostgresAddress {
  refusePlaceholder(given, 'a part of the URL of PostgreSQL')
  const [, jdbc, user = '', servers, path = '', query = ''] = FORM.exec(given) ?? unreadable()
  const isJdbc = jdbc !== undefined
  if (path.includes('@') || (servers === undefined && !isJdbc) || (servers === '' && path + query === ''))
    unreadable()

  const parameters = isJdbc ? jdbcParameters(query) : libpqParameters(query, env)
  const take = (name: string): string | undefined => {
    const value = parameters.get(name)
    parameters.delete(name)
    return value
  }

  const { hosts, ports } = parseServers(servers ?? '', take('hostaddr'), take('host'), take('port'))
  const database = take('dbname') ?? (decoded(path) || null)
  const [name = '', ...secret] = user.split(':')
  const username = take('user') || decoded(name) || beside.username
  const password = take('password') || decoded(secret.join(':')) || beside.password
  if (password !== null) refusePlaceholder(password, 'the password of PostgreSQL')

  const tls = tlsIn(take, hosts)
  const target = take('target_session_attrs') ?? null
  const prepare = take('prepare')
  for (const name of ['channel_binding', 'gssencmode']) if (parameters.get(name) !== 'require') take(name)
  const settings = [...parameters].filter(([name]) => !TUNING.test(name))
  const unmet = settings.find(([name]) => PROTECTION.test(name))
  if (unmet !== undefined)
    throw new FatalError(
      `the URL of PostgreSQL asks for ${unmet[0]}, which DMQ cannot do. For TLS it takes sslmode, sslrootcert, sslcert, sslkey, sslpassword and sslcrl`,
    )

  return {
    shown: `postgres://${servers ?? ''}/${path}`,
    hosts,
    ports,
    database,
    username,
    password,
    tls,
    target: target === 'any' ? null : target,
    prepares: prepare !== 'false',
    settings: Object.fromEntries(settings),
  }
}

function libpqParameters(
  query: string,
  env: Readonly<Record<string, string | undefined>>,
): Map<string, string> {
  const parameters = new Map(parsePairs(query).map(([name, value]) => [name, value ?? unreadable()]))
  const ssl = parameters.get('ssl') ?? (parameters.get('requiressl') === '1' ? 'true' : env.PGSSL)
  parameters.delete('ssl')
  parameters.delete('requiressl')
  if (ssl && !parameters.has('sslmode'))
    parameters.set('sslmode', ssl === 'true' ? 'require' : ssl === 'false' ? 'disable' : ssl)

  for (const [name, variable] of Object.entries(VARIABLES))
    if (!parameters.has(name) && env[variable]) parameters.set(name, env[variable])
  return parameters
}

function jdbcParameters(query: string): Map<string, string> {
  const given = new Map(parsePairs(query.replaceAll('+', ' ')).map(([name, value]) => [name, value ?? '']))
  const verifies = !given.get('sslfactory')?.endsWith('.NonValidatingFactory')
  if (!verifies || given.get('sslfactory')?.endsWith('.LibPQFactory')) given.delete('sslfactory')
  const ssl = given.get('ssl')?.toLowerCase()
  given.delete('ssl')
  if (ssl !== undefined && ssl !== 'false' && !given.has('sslmode'))
    given.set('sslmode', verifies ? 'verify-full' : 'require')
  if (given.has('sslmode')) given.set('sslmode', given.get('sslmode')!.toLowerCase())
  // The Java driver does not verify the server in this mode, whatever certificate it is given.
  if (given.get('sslmode') === 'require') given.delete('sslrootcert')

  const parameters = new Map<string, string>()
  for (const [name, value] of given)
    if (Object.hasOwn(FROM_JDBC, name)) parameters.set(FROM_JDBC[name]!, value)
    else if (name === 'targetServerType') parameters.set('target_session_attrs', JDBC_TARGETS[value] ?? 'any')
    else if (/^ssl/i.test(name) && name !== 'sslResponseTimeout') parameters.set(name, value)
  return parameters
}

/** A value is null if its name has no `=`. */
function parsePairs(query: string): [name: string, value: string | null][] {
  const pairs = query.split('&').filter(pair => pair !== '')
  return pairs.map(pair => {
    const [name = '', ...value] = pair.split('=')
    if (!/^[\w.]+$/.test(name)) unreadable()
    return [name, value.length === 0 ? null : decoded(value.join('='))]
  })
}

function parseServers(
  servers: string,
  hostaddr?: string,
  host?: string,
  port?: string,
): Pick<PostgresAddress, 'hosts' | 'ports'> {
  const named =
    servers === ''
      ? []
      : servers.split(',').map(one => /^(?:\[([^\]]+)\]|([^:[\]]*))(?::(\d*))?$/.exec(one) ?? unreadable())
  const hosts =
    (hostaddr ?? host)?.split(',') ?? named.map(([, ipv6, name]) => ipv6 ?? (decoded(name!) || 'localhost'))
  const given = port?.split(',') ?? named.map(([, , , port = '']) => port)
  const ports = given.every(one => one === '') ? [] : given.map(one => (one === '' ? 5_432 : Number(one)))
  if (!ports.every(one => Number.isInteger(one) && one > 0 && one < 65_536)) unreadable()
  return { hosts, ports }
}

function tlsIn(take: (name: string) => string | undefined, hosts: readonly string[]): PostgresTls {
  // With libpq's default, a server that refuses TLS would get the login, and the password hashes of all users, in clear text.
  const usual = hosts.every(host => host.startsWith('/') || namesLoopback(host)) ? 'prefer' : 'require'
  const rootCert = take('sslrootcert')
  const given = take('sslmode') ?? (rootCert === 'system' ? 'verify-full' : usual)
  const mode = MODES.find(one => one === given)
  if (mode === undefined)
    throw new FatalError(`the URL of PostgreSQL has an unknown sslmode; expected one of ${MODES.join(', ')}`)

  return {
    // libpq verifies the server in this mode too, if it has a root certificate.
    mode: mode === 'require' && rootCert !== undefined ? 'verify-ca' : mode,
    isDirect: take('sslnegotiation') === 'direct',
    rootCert: rootCert === 'system' ? undefined : rootCert,
    cert: take('sslcert'),
    key: take('sslkey'),
    keyPassword: take('sslpassword'),
    crl: take('sslcrl'),
    minVersion: take('ssl_min_protocol_version'),
    maxVersion: take('ssl_max_protocol_version'),
  }
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return unreadable()
  }
}

function unreadable(): never {
  throw new FatalError(
    'the URL of PostgreSQL cannot be read: expected postgres://USER:PASSWORD@HOST:PORT/DATABASE, with special characters of the ' +
      'password escaped as in a URL (% as %25, @ as %40, / as %2F, ? as %3F)',
  )
}
