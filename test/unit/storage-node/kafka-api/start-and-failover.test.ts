import assert from 'node:assert/strict'
import { test } from 'node:test'
import { requestOf } from 'dmq-wire/rest/request'
import type { HttpAnswer, HttpRequest } from '../../../../src/shared/io/http-client.ts'
import { metadata } from '../../../../src/shared/protocol/kafka/apis/metadata.ts'
import { WireReader } from '../../../../src/shared/protocol/kafka/wire-reader.ts'
import * as routes from '../../../../src/shared/protocol/rest/routes.ts'
import { KAFKA_LISTENER } from '../../../../src/storage-node/broker/listener.ts'
import { change, DONE } from '../../../../src/storage-node/kafka-api/admin/controller-change.ts'
import type { KafkaContext } from '../../../../src/storage-node/kafka-api/handler.ts'
import { KafkaApi } from '../../../../src/storage-node/kafka-api/kafka-api.ts'
import { ControllerRequests } from '../../../../src/storage-node/node/controller-requests.ts'
import { FakeClock, settle } from '../../metadata-node/consensus/fake-clock.ts'
import { Machine, plainBroker } from '../../shared/metadata/machine.ts'
import { OPEN_SECURITY } from '../../shared/security/scene.ts'
import { Brokers } from '../broker/brokers.ts'

test('a node that has just started answers when it knows the brokers, itself at least', async () => {
  const machine = new Machine()
  machine.accept(plainBroker(1, { listeners: [{ name: KAFKA_LISTENER, host: 'localhost', port: 9092 }] }))
  await using brokers = new Brokers(machine)
  await brokers.start(1)
  brokers.setStatus(1, 'OFFLINE')

  const api = new KafkaApi(
    { broker: brokers.broker(1), security: OPEN_SECURITY } as KafkaContext,
    assert.ifError,
  )
  const allTopics = Buffer.from('0003000100000001ffffffffffff', 'hex')
  let answer: Buffer | null = null
  const client = { host: 'here', listener: KAFKA_LISTENER, isOpen: true, hold() {} }
  const answering = api.answer(allTopics, client).then(pieces => {
    answer = Buffer.concat(pieces as Buffer[])
  })
  await settle()
  assert.equal(answer, null)
  brokers.setStatus(1, 'ONLINE')
  await answering
  const { brokers: known, controllerId } = metadata.response(1).read(new WireReader(answer!, 8))
  assert.deepEqual([known.map(({ nodeId }) => nodeId), controllerId], [[1], 1])
})

test('while there is no controller a change waits for the next one, as long as its request allows', async () => {
  const clock = new FakeClock()
  const answers = ['NO_CONTROLLER', 'NOT_CONTROLLER', null]
  const controller = {
    change: async () => {
      const code = answers.length > 0 ? answers.shift()! : 'NO_CONTROLLER'
      return { failure: code && { code, message: 'why' }, version: 1 }
    },
  }
  const context = {
    controller,
    broker: { clock, waitForMetadata: async () => {} },
  } as unknown as KafkaContext
  const request = requestOf(routes.createTopic, { body: { topicName: 't' } })
  const [done] = await Promise.all([change(context, request), clock.pass(1_000)])
  assert.deepEqual(done, DONE)
  const failing = change(context, request, 20_000)
  assert.equal(await Promise.race([failing, clock.pass(19_000).then(() => 'waits')]), 'waits')
  await clock.pass(2_000)
  assert.equal((await failing).errorMessage, 'why')
})

test('a change goes to the next controller when the last one refuses connections', async () => {
  const clock = new FakeClock()
  const place = { url: 'http://gone', broker: { brokerId: 1, brokerEpoch: 1 } }
  const send = async ({ url }: HttpRequest): Promise<HttpAnswer> => {
    place.url = 'http://next'
    if (url.startsWith('http://gone')) throw Object.assign(new Error('refused'), { code: 'ECONNREFUSED' })
    return { status: 201, headers: {}, body: null }
  }
  const parts = { http: { send }, place: () => place } as unknown as ConstructorParameters<
    typeof ControllerRequests
  >[0]
  const controller = new ControllerRequests(parts)
  const context = {
    controller,
    broker: { clock, waitForMetadata: async () => {} },
  } as unknown as KafkaContext
  const [done] = await Promise.all([
    change(context, requestOf(routes.createTopic, { body: { topicName: 't' } })),
    clock.pass(1_000),
  ])
  assert.deepEqual(done, DONE)
})

test('a change is refused while 5,000 others wait for the controller', async () => {
  const send = async (): Promise<HttpAnswer> => ({
    status: 200,
    headers: {},
    body: { failures: Array(500).fill(null) },
  })
  const controller = new ControllerRequests({
    http: { send },
    place: () => ({ url: 'http://any' }),
  } as never)
  const ask = async () =>
    (await controller.change(requestOf(routes.deleteTopic, { params: { name: 't' } }))).failure?.code

  const codes = await Promise.all(Array.from({ length: 5_001 }, ask))
  assert.equal(codes.indexOf('OVERLOADED'), 5_000)
  assert.equal(await ask(), undefined)
})
