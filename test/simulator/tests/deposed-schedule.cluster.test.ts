// What the leader of a schedule may say and do while it cannot commit. Time is virtual, so a request that is refused costs no wait.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import type { Change } from 'dmq-wire/rest/job-change-schemas'
import type { EventsAnswer, ReadAnswer } from 'dmq-wire/rest/job-read-schemas'
import { GROUPS_TOPIC, INTERNAL_PARTITIONS } from '../../../src/shared/metadata/internal-topics.ts'
import { queueLogConfig } from '../../../src/shared/metadata/schedule-topic.ts'
import { BrokerRun } from '../brokers/run.ts'
import { KafkaClient } from '../clients/kafka-client.ts'
import { Truth } from '../copies/truth.ts'
import { createQueue } from '../queues/create-queue.ts'
import { EventJobs } from '../queues/events.ts'
import { write } from '../queues/senders.ts'
import { resultOf } from '../run.ts'

const QUEUE = 'jobs'
const TOPIC = { topic: QUEUE, partition: 0 }
const SCHEDULE = { topic: queueLogNameOf(QUEUE), partition: 0 }
/** Ample for a request to reach a node, and too short for a failover. */
const ARRIVAL_MS = 100

type Answers = { change: unknown; read: ReadAnswer; events: EventsAnswer }
type Script = (run: DeposedRun, leader: number) => Promise<void>

/** A queue with one job, `first`, and a script that cuts the leader of its schedule off. */
class DeposedRun extends BrokerRun {
  readonly truth = new Truth(this)
  readonly #script: Script

  constructor(script: Script) {
    // The layer only gives the run the plan of one with queues.
    super({ seed: 1, nodes: null, brokers: 4, write: null, layers: [new EventJobs()] })
    this.#script = script
  }

  protected override async phases(): Promise<void> {
    await this.boot()
    await this.createTopic(GROUPS_TOPIC, INTERNAL_PARTITIONS)
    await this.createTopic(QUEUE, 1)
    await this.createTopic(SCHEDULE.topic, 1, queueLogConfig(QUEUE))
    await this.#moveScheduleOffTopicLeader()
    await this.runToEnd(this.#play(), 120_000, 'the script has ended')
  }

  /** So the leader of the schedule can lose all its followers, and still reach the topic. */
  #moveScheduleOffTopicLeader(): Promise<void> {
    const replicas = this.world.machines.map(({ id }) => id).filter(id => id !== this.truth.leaderOf(TOPIC))
    const body = [{ ...SCHEDULE, replicas }]
    return this.askUntil('POST', '/reassignments', body, image =>
      image.partitionsOf(image.topic(SCHEDULE.topic)!).every(one => `${one.replicas}` === `${replicas}`),
    )
  }

  async #play(): Promise<void> {
    await createQueue(this, QUEUE, {})
    const leader = this.truth.leaderOf(SCHEDULE)!
    await this.change(leader, { add: { id: 'first', value: 'first' } })
    await this.#script(this, leader)
  }

  /** Cuts a node off from all other nodes, except `spared`. Clients still reach it. */
  cutOff(node: number, spared?: number): void {
    const { cluster, machines, wire } = this.world
    for (const id of [...cluster.ids, ...machines.map(({ id }) => id)]) {
      if (id === node || id === spared) continue
      wire.links.cut(node, id)
      wire.links.cut(id, node)
    }
  }

  async successorOf(leader: number): Promise<number> {
    while (this.truth.leaderOf(SCHEDULE) === leader) await this.sleep(10)
    return this.truth.leaderOf(SCHEDULE)!
  }

  /** Resolves when a node says that no delayed record waits, which is after its round has ended. */
  async delivered(node: number): Promise<void> {
    const request = { method: 'GET', path: `/api/v1/storage/schedules/${SCHEDULE.topic}` }
    const countOf = async () =>
      ((await this.records.ask(node, request, 30_000))?.body as { count?: number })?.count
    while ((await countOf()) !== 0) await this.sleep(10)
  }

  /** Repeats a change until it is acknowledged. */
  async change(node: number, change: Change): Promise<void> {
    while ((await this.post(node, 'change', { changes: [change] })) === null) await this.sleep(10)
  }

  /** Resolves with null if the node refuses, or does not respond. */
  async post<Route extends keyof Answers>(
    node: number,
    route: Route,
    body: object,
  ): Promise<Answers[Route] | null> {
    const path = `/api/v1/storage/queues/${QUEUE}/tracked/${route}`
    const answer = await this.records.ask(node, { method: 'POST', path, body: JSON.stringify(body) }, 30_000)
    return answer?.status === 200 ? (answer.body as Answers[Route]) : null
  }
}

async function play(script: Script): Promise<void> {
  const { failure } = await resultOf(new DeposedRun(script), 1)
  assert.equal(failure, null, failure?.text)
}

const ADD_SECOND = { changes: [{ add: { id: 'second', value: 'second' } }] }

test('send: a leader that cannot commit does not acknowledge it', () =>
  play(async (run, leader) => {
    run.cutOff(leader)
    assert.equal(await run.post(leader, 'change', ADD_SECOND), null)
  }))

test('read: does not show a job that is not committed', () =>
  play(async (run, leader) => {
    run.cutOff(leader)
    void run.post(leader, 'change', ADD_SECOND)
    await run.sleep(ARRIVAL_MS)
    assert.equal((await run.post(leader, 'read', { ids: ['second'] }))?.jobs[0] ?? null, null)
  }))

test('read: a deposed leader does not show a job that its successor has removed', () =>
  play(async (run, leader) => {
    run.cutOff(leader)
    await run.change(await run.successorOf(leader), { remove: { id: 'first' } })
    assert.equal(await run.post(leader, 'read', { ids: ['first'] }), null)
  }))

test('job events: a leader that cannot commit returns the committed ones, and no others', () =>
  play(async (run, leader) => {
    run.cutOff(leader)
    void run.post(leader, 'change', ADD_SECOND)
    await run.sleep(ARRIVAL_MS)
    const answer = await run.post(leader, 'events', { after: '0' })
    assert.ok(answer !== null, 'the reader does not wait for a commit')
    assert.deepEqual(new Set(answer.events.map(({ id }) => id)), new Set(['first']))
  }))

test('delayed record: reaches its topic once if it becomes due at a leader that cannot commit', () =>
  play(async (run, leader) => {
    await run.change(leader, { remove: { id: 'first' } })
    const producer = new KafkaClient({ id: 0, world: run.world, trace: run.trace, chance: run.chance.fork() })
    const headers = [{ name: SCHEDULE_HEADERS.delay, value: Buffer.from(`${5 * ARRIVAL_MS}`) }]
    assert.ok(
      await write(producer, SCHEDULE, [{ key: Buffer.from('due'), value: Buffer.from('due'), headers }]),
    )
    run.cutOff(leader, run.truth.leaderOf(TOPIC)!)
    assert.equal(run.truth.committed(TOPIC).length, 0, 'the record is not due before the cut')
    await run.delivered(await run.successorOf(leader))
    assert.deepEqual(
      run.truth.committed(TOPIC).map(({ record }) => record.value),
      ['due'],
    )
  }))

test("a deposed leader does not take its successor's cursor for a gap in the events; a cursor that nobody gave out is one", () =>
  play(async (run, leader) => {
    run.cutOff(leader)
    const successor = await run.successorOf(leader)
    await run.change(successor, { add: { id: 'second', value: 'second' } })
    const { next } = (await run.post(successor, 'events', {}))!
    assert.equal(await run.post(leader, 'events', { after: next }), null)
    assert.deepEqual(await run.post(successor, 'events', { after: next }), {
      events: [],
      next: '2',
      hasGap: false,
    })

    const foreign = (await run.post(successor, 'events', { after: '1000' }))!
    assert.equal(foreign.hasGap, true)
    assert.deepEqual(
      foreign.events.filter(({ event }) => event === 'added').map(({ id }) => id),
      ['first', 'second'],
    )
  }))
