import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { saveOwnLogin } from '../../src/clients/cli/login/login-file.ts'
import { freePorts } from '../harness/ports.ts'
import { main } from '../harness/program.ts'

/** Runs `dmq` under a user id that /etc/passwd lacks. In its user namespace that id may read what we may. */
function withoutHome(args: readonly string[], env: NodeJS.ProcessEnv = {}): string {
  const user = ['--user', '--map-user=1000680000', '--map-group=1000680000']
  const { stdout, stderr } = spawnSync('unshare', [...user, process.execPath, main, ...args], {
    env: { PATH: process.env.PATH, ...env },
    encoding: 'utf8',
  })
  return stdout + stderr
}

const skip = spawnSync('unshare', ['--user', 'true']).status !== 0 && 'needs user namespaces'

test('a user id without a home directory: commands get as far as the cluster, and the bucket', {
  skip,
}, async () => {
  const [port] = await freePorts(1)
  const nowhere = `127.0.0.1:${port}`
  assert.match(withoutHome(['topic', 'list', '-b', nowhere, '--timeout', '1']), new RegExp(nowhere))
  const aws = {
    AWS_ENDPOINT_URL: `http://${nowhere}`,
    AWS_REGION: 'us-east-1',
    AWS_ACCESS_KEY_ID: 'key',
    AWS_SECRET_ACCESS_KEY: 'secret',
    AWS_EC2_METADATA_DISABLED: 'true',
  }
  assert.match(
    withoutHome(['copy', '--verify', '--from', 's3://backups/prod', '--timeout', '1'], aws),
    /ECONNREFUSED/,
  )
})

test('a login that cannot be saved: the error names the file, and the ways out', t => {
  const before = process.env.DMQ_LOGIN_FILE
  t.after(() => {
    if (before === undefined) delete process.env.DMQ_LOGIN_FILE
    else process.env.DMQ_LOGIN_FILE = before
  })
  // Not even root can make a folder below a file.
  process.env.DMQ_LOGIN_FILE = join(import.meta.filename, 'dmq', 'login.json')
  assert.throws(
    () => saveOwnLogin({ bootstrap: [], user: 'ada' }),
    /cannot save the login in \S+login.json: .*DMQ_LOGIN_FILE, or use --print-token/,
  )
})
