import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import { connect, QueueError } from '../../packages/dmq-queue/src/index.ts'
import type { Cluster } from '../../src/testing/index.ts'
import { freePorts } from '../harness/ports.ts'
import { until } from '../harness/until.ts'
import { failureOf, HOUR_MS, isWritten, PATIENTLY, QUIETLY, Scene } from './scene.ts'

let scene: Scene
let cluster: Cluster
before(async () => {
  scene = await Scene.start()
  cluster = scene.cluster
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

test('send: those of one turn share a request, and keep their order', async () => {
  const relay = await scene.relay()
  const queue = scene.connect({ urls: relay.url }).queue<number>(await scene.newQueue())
  const values = Array.from({ length: 500 }, (_, i) => i)
  const ids = await Promise.all(values.map(value => queue.send(value)))

  assert.equal(new Set(ids).size, 500)
  assert.deepEqual(await scene.valuesIn(queue.name), values)
  assert.equal(new Set(relay.seen.filter(isWritten).map(({ body }) => body)).size, 1)
})

test('sendMany: more than one request holds is stored in order', async () => {
  const queue = scene.connect().queue<[number, string]>(await scene.newQueue())
  const numbers = Array.from({ length: 12 }, (_, i) => i)
  await queue.sendMany(numbers.map(i => ({ value: [i, '€'.repeat(250_000)] })))
  assert.deepEqual(
    (await scene.valuesIn(queue.name)).map(([i]) => i),
    numbers,
  )
})

test('send: a lost answer is repeated, and the job is stored once', async () => {
  const relay = await scene.relay()
  const queue = scene.connect({ urls: relay.url }).queue<string>(await scene.newQueue())
  relay.once('drop', isWritten)
  await queue.send('first')
  await queue.send('second')
  assert.ok(relay.seen.filter(isWritten).length >= 3)
  assert.deepEqual(await scene.valuesIn(queue.name), ['first', 'second'])
})

test('send: says that a job may be stored if no answer comes, and does not take the next job for its repeat', async () => {
  const relay = await scene.relay()
  const queue = scene.connect({ urls: relay.url }).queue<string>(await scene.newQueue())
  const abort = new AbortController()
  relay.fate = exchange => (isWritten(exchange) ? 'drop' : 'pass')
  const failure = failureOf(queue.send('doubtful', { signal: abort.signal }))
  await until('the job is written', async () => relay.seen.some(isWritten))
  abort.abort('too late')
  const { code, mayBeStored, cause } = await failure
  assert.deepEqual([code, mayBeStored, cause], ['ABORTED', true, 'too late'])

  relay.fate = () => 'pass'
  await queue.send('next')
  assert.deepEqual(await scene.valuesIn(queue.name), ['doubtful', 'next'])
})

test('send: says that a job is not stored if no node is reached', async () => {
  const [port] = await freePorts(1)
  const queue = scene.connect({ urls: `http://127.0.0.1:${port}`, timeoutMs: 3_000 }).queue('any')
  const error = await failureOf(queue.send(1))
  assert.ok(error instanceof QueueError)
  assert.deepEqual([error.code, error.mayBeStored], ['UNREACHABLE', false])
  assert.match(error.message, /no answer from http:.*The job is not stored/)
})

test('wrong ports: the error names each address, the time, and what urls must be', async () => {
  const urls = (await freePorts(2)).map(port => `http://127.0.0.1:${port}`)
  const queue = scene.connect({ urls, timeoutMs: 3_000 }).queue('any')
  const reported = new Promise<Error>(resolve => {
    queue.work(() => {}, { onError: error => resolve(error as Error) })
  })
  const errors = [failureOf(queue.send(1)), failureOf(queue.reschedule('a', { delayMs: 0 })), reported]
  for (const { message } of await Promise.all(errors)) {
    for (const url of urls) assert.ok(message.includes(`${url} (connect ECONNREFUSED`), message)
    assert.match(message, /tried for \d+ ms.*urls must be its REST addresses/)
  }
})

test("the port for Kafka's clients: the error says which port to give", async () => {
  const queue = scene.connect({ urls: `http://${scene.cluster.brokers[0]}`, timeoutMs: 1_000 }).queue('any')
  // On a busy machine the time may end before the node hangs up.
  const message = await until('the node hangs up', async () => {
    const { message } = await failureOf(queue.counts())
    return /hang up/.test(message) ? message : undefined
  })
  assert.match(message, /port for Kafka's clients, give the one for REST/)
})

test('a node that has answered before: the error does not doubt its address', async () => {
  const relay = await scene.relay()
  const queue = scene.connect({ urls: relay.url, timeoutMs: 3_000 }).queue('nowhere')
  await until('an answer', async () => (await failureOf(queue.send(1))).code === 'UNKNOWN_TOPIC')
  relay.close()
  assert.match((await failureOf(queue.send(1))).message, /^no answer from http:(?!.*urls must).*tried for/)
})

test('send: a queue that does not exist is named, with the command that creates it', async () => {
  const queue = scene.connect().queue('nowhere')
  for (const options of [{}, { delay: '1h' }])
    assert.match(
      (await failureOf(queue.send(1, options))).message,
      /no queue "nowhere".*dmq queue create nowhere/,
    )
})

test('sendMany: a job that is too large fails alone, and the error has an outcome for each', async () => {
  const queue = scene.connect().queue<string>(await scene.newQueue())
  const error = await failureOf(queue.sendMany(['a', 'x'.repeat(1_500_000), 'b'].map(value => ({ value }))))
  assert.deepEqual(
    error.outcomes!.map(one => (typeof one === 'string' ? 'stored' : [one.code, one.mayBeStored])),
    ['stored', ['MESSAGE_TOO_LARGE', false], 'stored'],
  )
  assert.equal(error.mayBeStored, true)
  assert.deepEqual(await scene.valuesIn(queue.name), ['a', 'b'])
  assert.equal((await failureOf(queue.send('x'.repeat(9_000_000)))).code, 'MESSAGE_TOO_LARGE')
})

test('send: a job for which the leader refuses its batch takes no other with it', async () => {
  const queue = scene.connect().queue<number>(await scene.newQueue())
  const tooFar = Date.now() + 2 * 366 * 24 * HOUR_MS
  const sends = [0, 1, 2, 3, 4].map(i => queue.send(i, i === 3 ? { at: tooFar } : { delay: '1h' }))
  const outcomes = await Promise.all(
    sends.map(send =>
      send.then(
        () => 'stored',
        ({ message }) => message,
      ),
    ),
  )
  assert.deepEqual(
    outcomes.map(one => one === 'stored'),
    [true, true, true, false, true],
  )
  assert.match(outcomes[3], /more than a year ahead/)
  assert.deepEqual((await cluster.jobs(queue.name)).map(({ value }) => value).sort(), [0, 1, 2, 4])
})

test('schedule: a job is replaced, moved and cancelled by its id, and arrives with its key and headers', async () => {
  const queue = scene.connect().queue<string>(await scene.newQueue())
  const at = new Date(Date.now() + 5 * HOUR_MS)
  await queue.send('old', { id: 'a', delay: '3d' })
  await queue.send('new', { id: 'a', at, key: 'ada', headers: { trace: 't-1' } })
  const cancelled = await queue.send('cancelled', { at: at.toISOString() })
  await queue.cancel(cancelled)
  assert.deepEqual(
    (await cluster.jobs(queue.name)).map(({ id, value, phase, dueAt }) => [id, value, phase, dueAt]),
    [['a', 'new', 'scheduled', at.getTime()]],
  )

  assert.equal(await queue.reschedule(cancelled, { delayMs: 0 }), null)
  const later = at.getTime() + HOUR_MS
  assert.deepEqual(await queue.reschedule('a', { at: later }), new Date(later))
  const seen: unknown[] = []
  queue.work(({ id, key, value, headers }) => seen.push({ id, key, value, headers }))
  await queue.reschedule('a', { delayMs: 0 })
  await queue.send('at once', { id: 'b' })
  await cluster.drained(queue.name, PATIENTLY)
  assert.deepEqual(
    new Set(seen),
    new Set([
      { id: 'a', key: 'ada', value: 'new', headers: { trace: 't-1' } },
      { id: 'b', key: null, value: 'at once', headers: {} },
    ]),
  )
})

test('connect: a metadata node leads to the storage nodes, past an address where nothing listens', async () => {
  const [port] = await freePorts(1)
  const urls = `http://127.0.0.1:${port}, ${cluster.restUrl}/`
  const name = await scene.newQueue()
  await scene.connect({ urls }).queue(name).send(1)
  scene
    .connect({ urls })
    .queue(name)
    .work(() => {}, QUIETLY)
  await cluster.drained(name, PATIENTLY)
})

test('close: waits for sends, lets handlers send while they stop, and refuses later calls', async () => {
  const connection = scene.connect()
  const queue = connection.queue<string>(await scene.newQueue())
  const closing = Promise.withResolvers<void>()
  await queue.send('first')
  queue.work(() => {
    closing.resolve(connection.close({ graceMs: HOUR_MS }))
    void queue.send('successor')
  })
  await closing.promise
  assert.deepEqual(await scene.valuesIn(queue.name), ['successor'])
  assert.equal((await failureOf(queue.send('late'))).code, 'CLOSED')
  assert.throws(() => queue.work(() => {}), { code: 'CLOSED' })
})

test('wrong arguments: each is refused with its cause, before anything is sent', async () => {
  const relay = await scene.relay()
  const queue: any = scene.connect({ urls: relay.url }).queue('any')
  const { url: urls } = relay
  const wrong = connect as (options: unknown) => unknown
  for (const [call, message] of [
    [() => wrong({}), /connect needs urls/],
    [() => wrong({ url: urls }), /no option 'url'; it has urls/],
    [() => wrong({ urls: 'localhost:19092' }), /expected the REST address/],
    [() => wrong({ urls: 'http://ada:secret@localhost' }), /^(?!.*secret).*has a login in it/],
    [() => wrong({ urls, user: 'ada' }), /give both user and password/],
    [() => wrong({ urls, user: 'ada', password: 1234 }), /^(?!.*1234).*password is of type number/],
    [() => wrong({ urls, tls: {} }), /write https:/],
    [() => wrong({ urls: 'https://localhost', tls: { ca: 'certs/ca.crt' } }), /not its path/],
    [() => queue.send(undefined), /the value is undefined/],
    [() => queue.send({ toJSON: () => assert.fail() }), /cannot be written as JSON/],
    [() => queue.send(1, { key: 7 }), /key is 7; expected a text/],
    [() => queue.send(1, { delay: 5_000 }), /give a number as delayMs/],
    [() => queue.send(1, { delay: '2 moons' }), /is not understood/],
    [() => queue.send(1, { delay: '1h', at: new Date() }), /either at or a delay/],
    [() => queue.send(1, { at: 1_798_000_000 }), /looks like seconds/],
    [() => queue.send(1, { at: '2026-12-24T18:00' }), /has no zone/],
    [() => queue.send(1, { at: null }), /at is null/],
    [() => queue.send(1, { headers: { 'dmq-key': 'k' } }), /set by the library/],
    [() => queue.sendMany([{ value: 1 }, { to: 'ada' }]), /nothing is sent.*index 1.*expected \{ value \}/],
    [() => queue.cancel(undefined), /the id is undefined/],
    [() => queue.reschedule('a', {}), /needs one of delay/],
    [() => queue.work({}), /expected a function/],
    [() => queue.work(() => {}, { concurrency: 0 }), /concurrency is 0/],
  ] as const)
    await assert.rejects(async () => call(), { code: 'INVALID_ARGUMENT', message })
  assert.deepEqual(relay.seen, [])
})
