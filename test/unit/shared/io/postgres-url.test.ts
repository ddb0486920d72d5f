import assert from 'node:assert/strict'
import { test } from 'node:test'
import { postgresAddress } from '../../../../src/shared/io/postgres-url.ts'

const read = (url: string, env = {}) => postgresAddress(url, undefined, env)

test('PostgreSQL URL: TLS is asked for as libpq and the JDBC driver understand it, and is required beyond loopback', () => {
  const modes = {
    'postgres://db/x': 'require',
    'postgres://localhost/x': 'prefer',
    'postgres://localhost,db/x': 'require',
    'postgres://db/x?sslmode=disable': 'disable',
    'postgres://db/x?ssl=true': 'require',
    'postgres://db/x?requiressl=1': 'require',
    'postgres://db/x?sslmode=require&sslrootcert=ca.pem': 'verify-ca',
    'postgres://db/x?sslrootcert=system': 'verify-full',
    'jdbc:postgresql://db/x': 'require',
    'jdbc:postgresql://db/x?ssl=true': 'verify-full',
    'jdbc:postgresql://db/x?ssl': 'verify-full',
    'jdbc:postgresql://db/x?ssl=true&sslmode=require&sslrootcert=ca.pem': 'require',
    'jdbc:postgresql://db/x?ssl=true&sslfactory=org.postgresql.ssl.NonValidatingFactory': 'require',
  }
  assert.deepEqual(Object.fromEntries(Object.keys(modes).map(url => [url, read(url).tls.mode])), modes)
  assert.equal(read('postgres://db/x', { PGSSLMODE: 'verify-full' }).tls.mode, 'verify-full')
})

test('PostgreSQL URL: a protection that cannot be given is refused, never dropped', () => {
  const queries = [
    'sslmod=require',
    'sslmode=yes',
    'channel_binding=require',
    'gssencmode=require',
    'require_auth=scram-sha-256',
  ]
  const jdbc = [
    'sslMode=require',
    'sslfactory=com.example.Factory',
    'channelBinding=require',
    'gssEncMode=require',
  ]
  for (const url of [
    ...queries.map(one => `postgres://db/x?${one}`),
    ...jdbc.map(one => `jdbc:postgresql://db/x?${one}`),
  ])
    assert.throws(() => read(url), /which DMQ cannot do|unknown sslmode/, url)
})

test('PostgreSQL URL: hosts, ports and escapes mean what they mean to each driver', () => {
  const where = (url: string) => [read(url).hosts, read(url).ports, read(url).database]
  assert.deepEqual(where('postgresql://a:1,[::1],c:3/my%20db'), [['a', '::1', 'c'], [1, 5432, 3], 'my db'])
  assert.deepEqual(where('postgresql:///x?host=/run/postgresql&port=5433'), [
    ['/run/postgresql'],
    [5433],
    'x',
  ])
  assert.deepEqual(where('postgresql://%2Ftmp?dbname=x'), [['/tmp'], [], 'x'])
  assert.deepEqual(where('jdbc:postgresql:x'), [[], [], 'x'])
  assert.equal(read('postgres://db/x?password=a+b%25').password, 'a+b%')
  assert.equal(read('jdbc:postgresql://db/x?password=a+b%25').password, 'a b%')
  assert.equal(read('postgres://me:a:b#c@db/x').password, 'a:b#c')
  assert.throws(
    () => postgresAddress('postgres://db/x', { username: 'me', password: `\${${'DB_PASSWORD'}}` }),
    /placeholder/,
  )
})
