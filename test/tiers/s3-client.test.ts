import assert from 'node:assert/strict'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { md5 } from '../../src/shared/io/fingerprint.ts'
import { S3Bucket } from '../../src/shared/io/s3-bucket.ts'
import { OddServer, refusal } from '../copy/odd-server.ts'

function uploadOf(content: Buffer) {
  const chunks = async function* () {
    yield content
  }
  return { bytes: content.length, md5: md5([content]).toString('base64'), chunks }
}

test('a large upload counts although the server is silent for longer than a connection may be', async () => {
  using server = await OddServer.start()
  const timeoutMs = 1_500
  server.beforeReply = () => pause(timeoutMs + 200)
  const bucket = new S3Bucket({
    bucket: 'backups',
    prefix: '',
    endpoint: `http://127.0.0.1:${server.port}`,
    timeoutMs,
  })
  await bucket.write('large', uploadOf(Buffer.alloc(2 ** 17))).finally(() => bucket.close())
  assert.deepEqual([...server.objects.keys()], ['large'])
})

test('a file of credentials is read again when the server refuses its key', async t => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'dmq-'))
  const file = join(folder.path, 'credentials')
  const issue = (key: string) =>
    writeFileSync(file, `[default]\naws_access_key_id = ${key}\naws_secret_access_key = s\n`)
  const { env } = process
  t.after(() => (process.env = env))
  process.env = {
    ...env,
    AWS_ACCESS_KEY_ID: '',
    AWS_SECRET_ACCESS_KEY: '',
    AWS_SHARED_CREDENTIALS_FILE: file,
  }
  issue('first')
  using server = await OddServer.start()
  const bucket = server.bucket()
  t.after(() => bucket.close())
  const large = uploadOf(Buffer.alloc(2 ** 17))
  await bucket.write('before', large)

  issue('second')
  server.habit = ({ request }) =>
    request.headers.authorization!.includes('=first/') && refusal(403, 'InvalidAccessKeyId')
  assert.equal((await bucket.readPart('before', 0, 1))!.length, 1)
  await bucket.write('after', large)
  assert.deepEqual([...server.objects.keys()], ['before', 'after'])

  server.habit = () => refusal(403, 'InvalidAccessKeyId')
  const before = server.seen.length
  await assert.rejects(bucket.readPart('before', 0, 1), /InvalidAccessKeyId/)
  assert.equal(server.seen.length, before + 1, 'the same key is not tried again')
})
