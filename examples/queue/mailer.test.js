import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { test } from 'node:test'
import { startCluster } from 'dmq/testing'
import { startMailer } from './mailer.js'

const MINUTE = 60_000
const DAY = 24 * 60 * MINUTE
const patiently = { withinMs: 120_000 }

async function start(t, deliver) {
  const cluster = await startCluster({
    queues: { emails: { attempts: 5, backoff: 'fixed', backoffMs: 12 * MINUTE } },
  })
  const mailer = startMailer({ urls: cluster.urls }, deliver)
  t.after(() => mailer.stop().then(() => cluster.stop()))
  return { cluster, mailer }
}

test('only a user who has not confirmed is reminded, after three days', async t => {
  const mails = []
  const { cluster, mailer } = await start(t, ({ to, subject }) => mails.push(`${to}: ${subject}`))
  await mailer.signedUp('ada@example.com')
  await mailer.signedUp('bob@example.com')
  await mailer.confirmed('ada@example.com')
  await cluster.drained('emails', patiently)
  assert.equal(mails.length, 2)

  await cluster.advance(3 * DAY)
  await cluster.drained('emails', patiently)
  assert.deepEqual(mails.slice(2), ['bob@example.com: Please confirm your address'])
})

test('a mail is tried five times in an hour, and one without an address only once', async t => {
  const { cluster, mailer } = await start(t, () => Promise.reject(new Error('mailbox full')))
  await mailer.signedUp('ada@example.com')
  await mailer.signedUp('nobody')
  for (let quarter = 0; quarter < 4; quarter++) {
    await cluster.idle('emails', patiently)
    await cluster.advance(15 * MINUTE)
  }
  await cluster.drained('emails', patiently)

  assert.deepEqual(
    (await cluster.deadLetters('emails')).map(({ attempts, reason }) => [attempts, reason.split('; at ')[0]]),
    [
      [1, 'nobody is no address'],
      [5, 'Error: mailbox full'],
    ],
  )
})

test('the library can be required too', () => {
  assert.equal(typeof createRequire(import.meta.url)('dmq/queue').connect, 'function')
})
