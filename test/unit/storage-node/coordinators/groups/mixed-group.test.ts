import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from '../../../../harness/fast-check.ts'
import { newTopic } from '../../../shared/metadata/machine.ts'
import { Coordinator } from './coordinator.ts'
import {
  assertNobodyShares,
  ClassicClient,
  type Client,
  NewerClient,
  PARTITIONS,
  pass,
  TOPIC_ID,
} from './mixed-members.ts'

/** Instance ids of the clients. A client with an instance id has a place in the group that its next process takes over. */
const INSTANCES = { a: 'one', b: 'two', c: null, d: null }
type Id = keyof typeof INSTANCES

const actions = {
  step: 12,
  'stop, and start with the other protocol': 2,
  crash: 1,
  'new coordinator': 1,
  'full or not': 1,
}
const step = fc.oneof(
  ...Object.entries(actions).map(([does, weight]) => ({
    weight,
    arbitrary: fc.record({
      does: fc.constant(does),
      id: fc.constantFrom(...(Object.keys(INSTANCES) as Id[])),
    }),
  })),
)

/** A group whose members all speak the classic protocol at first. */
class Mixed {
  readonly one: Coordinator
  readonly #isCooperative: boolean
  readonly #clients = new Map<Id, Client>()
  #isFull = false
  #started = 0

  private constructor(one: Coordinator, isCooperative: boolean) {
    this.one = one
    this.#isCooperative = isCooperative
    for (const id of Object.keys(INSTANCES) as Id[]) this.#start(id, true)
  }

  static async start(isCooperative: boolean): Promise<Mixed> {
    const one = await Coordinator.start()
    const replicas = Array.from({ length: PARTITIONS }, () => [1])
    one.machine.accept({ ...newTopic('t', replicas), topicId: TOPIC_ID })
    const mixed = new Mixed(one, isCooperative)
    mixed.#watchSpace()
    return mixed
  }

  get clients(): readonly Client[] {
    return [...this.#clients.values()]
  }

  #start(id: Id, isClassic: boolean): void {
    const name = `${id}${++this.#started}`
    const client = isClassic
      ? new ClassicClient(name, INSTANCES[id], this.#isCooperative)
      : new NewerClient(name, INSTANCES[id])
    this.#clients.set(id, client)
  }

  /** Refuses all writes while the disk is full. */
  #watchSpace(): void {
    const { log } = this.one.shard
    const { write } = log
    log.write = (entry, effects) =>
      this.#isFull && 'records' in entry && entry.records.length > 0 ? null : write.call(log, entry, effects)
  }

  async act(does: string, id: Id): Promise<void> {
    const client = this.#clients.get(id)!
    const isClassic = client instanceof ClassicClient

    if (does === 'step') client.step(this.one)
    if (does === 'crash') this.#start(id, isClassic)
    if (does === 'full or not') this.#isFull = !this.#isFull
    if (does === 'new coordinator') {
      await this.one.next()
      this.#watchSpace()
    }
    if (does.startsWith('stop')) client.leave(this.one)

    await pass(0, this.one)
    if (does.startsWith('stop') && client.isOut) this.#start(id, !isClassic)
    assertNobodyShares(this.clients)
  }

  /** Lets time pass until the sessions of stopped members have ended, and the others have all partitions. */
  async settle(clients = this.clients): Promise<void> {
    this.#isFull = false
    for (let round = 0; round < 80; round++)
      for (const client of clients) {
        client.step(this.one)
        await pass(500, this.one)
        assertNobodyShares(this.clients)
      }
  }
}

test('members of both protocols come and go, and never read the same; in the end all is read', async () => {
  const property = fc.property(
    fc.boolean(),
    fc.array(step, { maxLength: 60 }),
    async (isCooperative, steps) => {
      const mixed = await Mixed.start(isCooperative)
      for (const { does, id } of steps) await mixed.act(does, id)
      await mixed.settle()
      const stateText = mixed.clients.map(({ id, owned }) => `${id} has ${owned}`).join('; ')
      const { state } = mixed.one.shard.group('g')!.group
      assert.equal(mixed.clients.flatMap(({ owned }) => owned).length, PARTITIONS, `${state}: ${stateText}`)
    },
  )
  await fc.assert(property, { numRuns: 40 })
})

test('the partitions of the last member of KIP-848 go to the others, also if the coordinator changes at that moment', async () => {
  const mixed = await Mixed.start(false)
  await mixed.settle()
  await mixed.act('stop, and start with the other protocol', 'c')
  await mixed.settle()

  const newer = mixed.clients.find(client => client instanceof NewerClient)!
  assert.ok(newer.owned.length > 0)
  newer.leave(mixed.one)
  await pass(0, mixed.one)
  await mixed.act('new coordinator', 'c')
  // Static members that restart now would take the places in a stable group, and no rebalance would ever begin.
  assert.equal(mixed.one.shard.group('g')!.group.state, 'PreparingRebalance')

  const others = mixed.clients.filter(client => client !== newer)
  await mixed.settle(others)
  assert.equal(others.flatMap(({ owned }) => owned).length, PARTITIONS)
})
