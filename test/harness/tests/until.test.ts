import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseAnswer } from '../misspelt.ts'
import { explainers, until, within } from '../until.ts'

const BROKERS = '{"brokers":[{"brokerId":1,"status":"ONLINE","leaders":0}]}'

test('a misspelt field ends a wait at its first attempt, whether it throws or not', async () => {
  const cases: [(body: any) => unknown, RegExp][] = [
    [
      body => body.brokres[0],
      /no answer has a field brokres, but this one has brokers, in the wait for: a broker/,
    ],
    [body => body.brokers[0].stauts === 'ONLINE', /field stauts, but this one has status/],
    [body => body.brokers[0].brokerld, /field brokerld, but this one has brokerId/],
  ]
  for (const [look, message] of cases) {
    let attempts = 0
    const attempt = async () => {
      attempts++
      return look(parseAnswer(await Promise.resolve(BROKERS)))
    }
    await assert.rejects(until('a broker', attempt), message)
    assert.equal(attempts, 1)
  }
})

test('a wait goes on while there is no answer, or while a part of it is not there yet', async () => {
  // `leader` is nearly `leaders`, but other answers have it. `myOwnKey` is like no field.
  const answers = [
    'null',
    '{"error":{"code":"NOT_CONTROLLER"}}',
    '{"brokers":[]}',
    BROKERS,
    '{"brokers":[{"leader":{}}]}',
    '{"brokers":[{"leader":{"myOwnKey":{"id":7}}}]}',
  ]
  const found = await until('a leader', async () => parseAnswer(answers.shift()!).brokers[0].leader.myOwnKey)
  assert.deepEqual(found, { id: 7 })
})

test('an error that is no TypeError ends a wait', async () => {
  await assert.rejects(
    until('nothing', async () => assert.fail('it is broken')),
    /it is broken/,
  )
})

test('a wait in vain says what it waited for, with the last error and the logs', async t => {
  const explain = () => 'the end of a log'
  explainers.add(explain)
  t.after(() => explainers.delete(explain))
  const fault = new TypeError('fetch failed')
  await assert.rejects(
    until('a controller', () => Promise.reject(fault), 1),
    { message: 'waited 1 ms for: a controller\nthe end of a log', cause: fault },
  )
})

test('a promise or an attempt that never settles fails with what was awaited, before the limit of its test', async t => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const never = new Promise<never>(() => {})
  const waits = [within('an answer', never), until('an answer', () => never)]
  t.mock.timers.tick(300_000)
  await Promise.all(waits.map(wait => assert.rejects(wait, /^Error: waited 300000 ms for: an answer/)))
})
