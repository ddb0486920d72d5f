import assert from 'node:assert/strict'
import { test } from 'node:test'
import { QueuesRun } from '../../simulator/queues/run.ts'
import { TRACKED, TRACKED_CONFIG } from '../../simulator/queues/tracked.ts'
import { resultOf } from '../../simulator/run.ts'
import { scheduleNameOf } from '../../src/shared/base/schedule-name.ts'
import { GROUPS_TOPIC, INTERNAL_PARTITIONS } from '../../src/shared/metadata/internal-topics.ts'
import { ownConfigOf } from '../../src/shared/metadata/own-config.ts'
import { scheduleTopicConfig } from '../../src/shared/metadata/schedule-topic.ts'
import type { EventsAnswer } from '../../src/shared/protocol/rest/tracked-schemas.ts'

const SCHEDULE = { topic: scheduleNameOf(TRACKED), partition: 0 }

/** The leader of a schedule is cut off from all other nodes. Clients still reach it. */
class DeposedRun extends QueuesRun {
  /** What each of the two leaders answers to a cursor. Null: it refuses. */
  answers: Record<string, EventsAnswer | null> | null = null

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
    this.#play().catch(error => this.witness.fail(error))
    await this.until(() => this.answers !== null, 120_000, 'both leaders have answered')
  }

  async #play(): Promise<void> {
    const { world, truth } = this
    await this.queueOperator.setStates(TRACKED, () => [])
    const old = truth.leaderOf(SCHEDULE)!
    await this.#add(old, 'first')
    for (const id of [...world.cluster.ids, ...world.machines.map(({ id }) => id)].filter(id => id !== old)) {
      world.wire.links.cut(old, id)
      world.wire.links.cut(id, old)
    }
    while (truth.leaderOf(SCHEDULE) === old) await this.sleep(10)
    const successor = truth.leaderOf(SCHEDULE)!
    await this.#add(successor, 'second')
    const { next } = (await this.#post(successor, 'events', { waitMs: 0 }))!
    this.answers = {
      deposed: await this.#post(old, 'events', { after: next, waitMs: 0 }),
      successor: await this.#post(successor, 'events', { after: next, waitMs: 0 }),
      foreign: await this.#post(successor, 'events', { after: '1000', waitMs: 0 }),
    }
  }

  async #add(node: number, id: string): Promise<void> {
    const changes = [{ add: { id, value: id } }]
    while ((await this.#post(node, 'change', { changes })) === null) await this.sleep(10)
  }

  async #post(node: number, route: string, body: object): Promise<EventsAnswer | null> {
    const path = `/api/v1/storage/queues/${TRACKED}/tracked/${route}`
    const answer = await this.records.ask(node, { method: 'POST', path, body: JSON.stringify(body) }, 30_000)
    return answer?.status === 200 ? (answer.body as EventsAnswer) : null
  }
}

test("a deposed leader does not take its successor's cursor for a gap in the events; a cursor that nobody gave out is one", async () => {
  const run = new DeposedRun({ seed: 1, nodes: null, brokers: 4, write: null })
  const { failure } = await resultOf(run, 1)
  assert.equal(failure, null, failure?.text)

  const { deposed, successor, foreign } = run.answers!
  assert.equal(deposed, null)
  assert.deepEqual(successor, { events: [], next: '2', hasGap: false })
  assert.equal(foreign!.hasGap, true)
  assert.deepEqual(
    foreign!.events.filter(({ event }) => event === 'added').map(({ id }) => id),
    ['first', 'second'],
  )
})
