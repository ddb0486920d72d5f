import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from '../../../../harness/fast-check.ts'
import { all, HEARTBEAT_MS, type ModelClient, ModelGroup, textOf } from './model-client.ts'

const SIZES = { t: 4, u: 3 }
const IDS = ['a', 'b', 'c', 'd'] as const

const step = fc.oneof(
  { weight: 6, arbitrary: fc.record({ does: fc.constant('heartbeat'), id: fc.constantFrom(...IDS) }) },
  { weight: 2, arbitrary: fc.record({ does: fc.constant('loses an answer'), id: fc.constantFrom(...IDS) }) },
  { weight: 1, arbitrary: fc.record({ does: fc.constant('leaves'), id: fc.constantFrom(...IDS) }) },
  { weight: 1, arbitrary: fc.record({ does: fc.constant('wants others'), id: fc.constantFrom(...IDS) }) },
  { weight: 1, arbitrary: fc.record({ does: fc.constant('grows'), id: fc.constant('a') }) },
  { weight: 1, arbitrary: fc.record({ does: fc.constant('is silent'), id: fc.constantFrom(...IDS) }) },
)

test('whatever happens, nobody reads what another one reads, and in the end all is read', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), steps => {
      const model = new ModelGroup(SIZES)
      const clients = new Map(IDS.map(id => [id, model.client(id)]))
      const sizes = { ...SIZES }
      for (const { does, id } of steps) {
        const client = clients.get(id as (typeof IDS)[number])!
        if (does === 'grows') model.topics.set('t', ++sizes.t)
        else act(model, client, does, [...clients.values()])
        assertNobodyShares([...clients.values()])
      }

      const wanted = { t: sizes.t, u: sizes.u }
      for (const client of clients.values()) client.details = { ...client.details, topicNames: ['t', 'u'] }
      for (const client of clients.values()) client.isUnsure = true
      model.settle(...clients.values())
      assert.equal(model.group.state, 'Stable')
      const read = new Map(
        Object.keys(wanted).map(name => {
          return [
            name,
            new Set(Array.from(clients.values(), ({ owned }) => [...(owned.get(name) ?? [])]).flat()),
          ]
        }),
      )
      assert.equal(textOf(read), textOf(all(wanted)))
    }),
    { numRuns: 500 },
  )
})

function act(model: ModelGroup, client: ModelClient, does: string, clients: readonly ModelClient[]): void {
  if (does === 'heartbeat') client.heartbeat(model.now)
  if (does === 'loses an answer') client.heartbeat(model.now, true)
  if (does === 'leaves') client.leave(model.now)
  if (does === 'wants others') {
    client.details = {
      ...client.details,
      topicNames: client.details.topicNames?.length === 1 ? ['t', 'u'] : ['u'],
    }
    client.isUnsure = true
  }
  if (does !== 'is silent') return

  // The client stops reading when its session ends. The group takes its partitions away at the same time.
  model.pass(50_000, ...clients.filter(each => each !== client))
  client.leave(model.now)
  model.now += HEARTBEAT_MS
}

function assertNobodyShares(clients: readonly ModelClient[]): void {
  const read = clients.flatMap(({ reads }) =>
    [...reads].flatMap(([name, some]) => Array.from(some, partition => `${name}-${partition}`)),
  )
  assert.equal(
    new Set(read).size,
    read.length,
    clients.map(({ id, reads }) => `${id} reads ${textOf(reads)}`).join('; '),
  )
}
