// What the leader of a schedule may say and do while it cannot commit. Time is virtual, so a request that is refused costs no wait.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { scheduleNameOf } from '../../../src/shared/base/schedule-name.ts'
import { ownConfigOf } from '../../../src/shared/metadata/config-owners.ts'
import { GROUPS_TOPIC, INTERNAL_PARTITIONS } from '../../../src/shared/metadata/internal-topics.ts'
import { scheduleTopicConfig } from '../../../src/shared/metadata/schedule-topic.ts'
import type { EventsAnswer, ReadAnswer } from '../../../src/shared/protocol/rest/tracked-read-schemas.ts'
import type { Change } from '../../../src/shared/protocol/rest/tracked-schemas.ts'
import { TRACKED } from '../queues/plan.ts'
import { QueuesRun } from '../queues/run.ts'
import { TRACKED_CONFIG } from '../queues/tracked.ts'
import { resultOf } from '../run.ts'

const QUEUE = { topic: TRACKED, partition: 0 }
const SCHEDULE = { topic: scheduleNameOf(TRACKED), partition: 0 }
/** Ample for a request to reach a node, and too short for a failover. */
const ARRIVAL_MS = 100

type Answers = { change: unknown; read: ReadAnswer; events: EventsAnswer }
type Script = (run: DeposedRun, leader: number) => Promise<void>

/** A queue with one tracked job, `first`, and a script that cuts the leader of its schedule off. */
class DeposedRun extends QueuesRun {
  readonly #script: Script

  constructor(script: Script) {
    super({ seed: 1, nodes: null, brokers: 4, write: null })
    this.#script = script
  }

  protected override async phases(): Promise<void> {
    await this.boot()
    await this.createTopic(GROUPS_TOPIC, INTERNAL_PARTITIONS)
    await this.createTopic(TRACKED, 1)
    await this.createTopic(SCHEDULE.topic, 1, scheduleTopicConfig(TRACKED))
    await this.askUntil(
      'PATCH',
      '/configs',
      { group: TRACKED, config: TRACKED_CONFIG },
      ({ cluster }) => !!ownConfigOf(cluster, { kind: 'group', name: TRACKED }),
    )
    await this.#moveScheduleOffQueueLeader()
    let isOver = false
    this.#play().then(
      () => (isOver = true),
      error => this.witness.fail(error),
    )
    await this.until(() => isOver, 120_000, 'the script has ended')
  }

  /** So the leader of the schedule can lose all its followers, and still reach the queue. */
  #moveScheduleOffQueueLeader(): Promise<void> {
    const replicas = this.world.machines.map(({ id }) => id).filter(id => id !== this.truth.leaderOf(QUEUE))
    const body = [{ ...SCHEDULE, replicas }]
    return this.askUntil('POST', '/reassignments', body, image =>
      image.partitionsOf(image.topic(SCHEDULE.topic)!).every(one => `${one.replicas}` === `${replicas}`),
    )
  }

  async #play(): Promise<void> {
    await this.queueOperator.setStates(TRACKED, () => [])
    const leader = this.truth.leaderOf(SCHEDULE)!
    await this.change(leader, { add: { id: 'first', value: 'first' } })
    await this.arrived(leader, 'first')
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

  /** Resolves when the status of a job names its record in the queue. */
  async arrived(node: number, id: string): Promise<void> {
    while ((await this.post(node, 'read', { ids: [id] }))?.jobs[0]?.position == null) await this.sleep(10)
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
    const path = `/api/v1/storage/queues/${TRACKED}/tracked/${route}`
    const answer = await this.records.ask(node, { method: 'POST', path, body: JSON.stringify(body) }, 30_000)
    return answer?.status === 200 ? (answer.body as Answers[Route]) : null
  }
}

async function play(script: Script): Promise<void> {
  const { failure } = await resultOf(new DeposedRun(script), 1)
  assert.equal(failure, null, failure?.text)
}

const ADD_SECOND = { changes: [{ add: { id: 'second', value: 'second' } }] }

test('tracked send: a leader that cannot commit does not acknowledge it', () =>
  play(async (run, leader) => {
    run.cutOff(leader)
    assert.equal(await run.post(leader, 'change', ADD_SECOND), null)
  }))

test('tracked read: does not show a job that is not committed', () =>
  play(async (run, leader) => {
    run.cutOff(leader)
    void run.post(leader, 'change', ADD_SECOND)
    await run.sleep(ARRIVAL_MS)
    assert.equal((await run.post(leader, 'read', { ids: ['second'] }))?.jobs[0] ?? null, null)
  }))

test('tracked read: a deposed leader does not show a job that its successor has removed', () =>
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

test('tracked job: reaches the queue once if it becomes due at a leader that cannot commit', () =>
  play(async (run, leader) => {
    await run.change(leader, { add: { id: 'due', value: 'due', delayMs: ARRIVAL_MS } })
    run.cutOff(leader, run.truth.leaderOf(QUEUE)!)
    assert.equal(run.truth.committed(QUEUE).length, 1, 'the job is not due before the cut')
    await run.arrived(await run.successorOf(leader), 'due')
    assert.deepEqual(
      run.truth.committed(QUEUE).map(({ record }) => record.value),
      ['first', 'due'],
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
