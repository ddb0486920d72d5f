import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import postgres from 'postgres'
import { postgresOptions } from '../../src/shared/io/postgres-options.ts'
import { postgresAddress } from '../../src/shared/io/postgres-url.ts'
import { PostgresServer, postgresPrograms } from './postgres-server.ts'

const programs = postgresPrograms()
const skip = programs === null && 'PostgreSQL is not installed'

/** Makes a self-signed certificate for `localhost`. Returns the paths of it and of its key. */
function certificate(folder: string, name: string): [string, string] {
  const [cert, key] = [join(folder, `${name}.crt`), join(folder, `${name}.key`)]
  const request = [
    'req',
    '-x509',
    '-newkey',
    'ec',
    '-pkeyopt',
    'ec_paramgen_curve:P-256',
    '-nodes',
    '-days',
    '2',
  ]
  execFileSync(
    'openssl',
    [
      ...request,
      '-subj',
      `/CN=${name}`,
      '-addext',
      'subjectAltName=DNS:localhost',
      '-out',
      cert,
      '-keyout',
      key,
    ],
    { stdio: 'ignore' },
  )
  return [cert, key]
}

/** Resolves with whether the session is encrypted, or with the code of the error. */
async function connect(url: string): Promise<boolean | string> {
  const sql = postgres(postgresOptions(postgresAddress(url, undefined, {}), {}))
  try {
    return (await sql`SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()`)[0]!.ssl
  } catch (error) {
    return (error as { code: string }).code
  } finally {
    await sql.end({ timeout: 1 })
  }
}

test('PostgreSQL: a request for TLS is kept, and the server is verified as the URL says', {
  skip,
}, async t => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-tls-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const [cert, key] = certificate(folder, 'server')
  const [other] = certificate(folder, 'other')
  const files = {
    'server.crt': readFileSync(cert),
    'server.key': readFileSync(key),
    'postgresql.auto.conf': 'ssl = on',
  }
  await using server = await PostgresServer.create(programs!, files)
  const byAddress = server.url.replace('localhost', '127.0.0.1')

  const expected = {
    [server.url]: true,
    [`${server.url}?sslmode=disable`]: false,
    [`jdbc:${server.url}?ssl=true`]: 'DEPTH_ZERO_SELF_SIGNED_CERT',
    [`jdbc:${server.url}?ssl=true&sslrootcert=${cert}`]: true,
    [`${server.url}?sslmode=require&sslrootcert=${other}`]: 'DEPTH_ZERO_SELF_SIGNED_CERT',
    [`${byAddress}?sslmode=verify-ca&sslrootcert=${cert}`]: true,
    [`${byAddress}?sslmode=verify-full&sslrootcert=${cert}`]: 'ERR_TLS_CERT_ALTNAME_INVALID',
  }
  for (const [url, outcome] of Object.entries(expected)) assert.equal(await connect(url), outcome, url)
})

test('PostgreSQL: a server without TLS is refused if the URL asks for it', { skip }, async () => {
  await using server = await PostgresServer.create(programs!)
  assert.equal(await connect(server.url), false)
  for (const url of [`jdbc:${server.url}?ssl=true`, `${server.url}?sslmode=require`])
    assert.equal(typeof (await connect(url)), 'string', url)
})
