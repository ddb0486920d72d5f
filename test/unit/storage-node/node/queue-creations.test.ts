import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { CreatedQueue } from 'dmq-wire/rest/queue-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import type { Caller } from 'dmq-wire/security/caller'
import { ROUTE_CONNECTIONS_MAX } from '../../../../src/shared/io/http-client.ts'
import * as routes from '../../../../src/shared/protocol/rest/routes.ts'
import { CHANGES_MAX } from '../../../../src/storage-node/node/client-changes.ts'
import { QueueCreations } from '../../../../src/storage-node/node/queue-creations.ts'

const TIMEOUT_MS = 30_000

/** All connections are held until `release`. `sent`: the creations that came after those. */
function fullLine() {
  let now = 0
  const timers = new Set<{ readonly at: number; readonly callback: () => void }>()
  const clock = {
    monotonic: () => now,
    timer(ms: number, callback: () => void) {
      const timer = { at: now + ms, callback }
      timers.add(timer)
      return { cancel: () => void timers.delete(timer) }
    },
  }
  const held = Promise.withResolvers<void>()
  const sent: string[] = []
  const creations = new QueueCreations(clock, async ({ body, caller }, timeoutMs) => {
    const { name } = JSON.parse(`${body}`)
    if (name === 'held') await held.promise
    else sent.push(`${name} ${caller!.principal} ${timeoutMs}`)
    return { failure: null, version: 1, body: { name, isNew: true } as CreatedQueue }
  })
  const create = (name: string, principal = 'a') =>
    creations.create(
      { ...requestOf(routes.createQueue, { body: { name } }), caller: { principal } as Caller },
      TIMEOUT_MS,
    )
  for (let i = 0; i < ROUTE_CONNECTIONS_MAX; i++) void create('held')
  function advance(ms: number): void {
    now += ms
    for (const { at, callback } of timers) if (at <= now) callback()
  }
  return { create, sent, advance, release: held.resolve }
}

test('waiting creations: equal ones of one caller are sent once, and one of them is told that the queue is new', async () => {
  const { create, sent, release } = fullLine()
  const all = Promise.all([create('mails'), create('mails'), create('mails', 'b')])
  release()
  assert.deepEqual(
    (await all).map(({ body }) => body!.isNew),
    [true, false, true],
  )
  assert.deepEqual(sent, ['mails a 30000', 'mails b 30000'])
})

test('waiting creations: a retry keeps its place and gets the whole timeout, and one that nobody wants any more is not sent', async () => {
  const { create, sent, advance, release } = fullLine()
  const first = Promise.all([create('retried'), create('given-up')])
  advance(TIMEOUT_MS)
  assert.deepEqual(
    (await first).map(({ failure }) => failure?.code),
    ['OVERLOADED', 'OVERLOADED'],
  )
  const again = Promise.all([create('later'), create('retried')])
  advance(TIMEOUT_MS - 1)
  release()
  await again
  await nextTurn()
  assert.deepEqual(sent, ['retried a 30000', 'later a 30000'])
})

test('waiting creations: one beyond the limit is refused at once', async () => {
  const { create } = fullLine()
  for (let i = 0; i < CHANGES_MAX; i++) void create(`q${i}`)
  assert.match((await create('more')).failure!.message, /5000 queues wait to be created/)
})
