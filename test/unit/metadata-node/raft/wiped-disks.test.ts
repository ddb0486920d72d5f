import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { Chance } from '../../../harness/chance.ts'
import { Cluster } from './cluster.ts'
import { NO_FAULTS } from './faults.ts'
import { answer, empty, founded, serves, unfounded, VOTERS } from './founding.ts'
import { diskOf, type Node, TIMING } from './node.ts'

const { electionTimeoutMs } = TIMING

describe('wiped disks', () => {
  for (const wiped of VOTERS) {
    test(`node ${wiped} of three on a wiped disk is turned away, and the two others go on`, () => {
      const cluster = founded()
      const before = cluster.texts(cluster.leader()!)
      cluster.wipe(cluster.node(wiped), { uuid: 'a-new-disk' })
      serves(
        cluster,
        VOTERS.filter(id => id !== wiped),
        before,
      )
      turnedAway(cluster.node(wiped))
    })
  }

  for (const survivor of VOTERS) {
    test(`two wiped disks of three found no cluster over node ${survivor}, the last that holds the data`, () => {
      const cluster = founded()
      const before = cluster.texts(cluster.leader()!)
      for (const id of VOTERS.filter(other => other !== survivor))
        cluster.wipe(cluster.node(id), { uuid: `new-disk-${id}` })
      cluster.run(100 * electionTimeoutMs)
      for (const id of VOTERS.filter(other => other !== survivor)) turnedAway(cluster.node(id))
      assert.deepEqual(cluster.texts(cluster.node(survivor)), before)
      assert.equal(cluster.leader(), null)
    })
  }

  test('two wiped disks found nothing while the third is away, and nothing when it comes back', () => {
    const cluster = founded()
    cluster.crash(cluster.node(3))
    for (const id of [1, 2]) cluster.wipe(cluster.node(id), { uuid: `new-disk-${id}` })
    cluster.run(100 * electionTimeoutMs)
    for (const id of [1, 2])
      assert.deepEqual([cluster.node(id).status.role, cluster.node(id).status.awaited], ['FOUNDING', [3]])
    cluster.restart(cluster.node(3))
    cluster.run(10 * electionTimeoutMs)
    for (const id of [1, 2]) turnedAway(cluster.node(id))
  })

  test('what the others said to the disk before it was wiped founds nothing', () => {
    // Both peers were empty when node 1 asked for the first time. Their answers arrive once more, when node 1 has its
    // next disk.
    const node = empty(1, 'a-new-disk')
    for (const from of [2, 3]) answer(node, from, {}, { toUuid: diskOf(1) })
    assert.deepEqual([node.status.role, node.status.awaited], ['FOUNDING', [2, 3]])
  })

  test('an answer says for which disk it is', () => {
    const node = empty(2)
    node.receive(1, { type: 'foundingProbe', voters: VOTERS }, { ...unfounded, fromUuid: 'a-new-disk' })
    assert.deepEqual(
      node.outbox.map(({ to, toUuid }) => [to, toUuid]),
      [[1, 'a-new-disk']],
    )
  })

  test('random crashes, losses and old messages around the founding never lead to two clusters, with less than half of the disks wiped', () => {
    const founded = Array.from({ length: 60 }, (_, seed) => foundUnderWipes(seed)).filter(Boolean)
    assert(founded.length > 40, `only ${founded.length} runs founded a cluster`)
  })
})

function turnedAway(node: Node): void {
  assert.deepEqual([node.disk.entries, node.disk.hardState.clusterId], [[], null])
  assert.equal(node.refusals.at(-1)?.reason, 'wipedReceiver')
}

/** Returns whether any cluster committed something. */
function foundUnderWipes(seed: number): boolean {
  const chance = new Chance(seed)
  const size = chance.pick([3, 5])
  const cluster = new Cluster(seed)

  // Turns off the checks, which expect a single cluster: a founding that only its founder's disk has may be lost with
  // that disk.
  cluster.observer = null
  const configuredVoters = Array.from({ length: size }, (_, i) => i + 1)
  for (const id of configuredVoters) cluster.add({ id, configuredVoters, newClusterId: `of disk ${id}` })
  cluster.faults = {
    ...NO_FAULTS,
    drop: 0.2,
    duplicate: 0.2,
    replay: 0.5,
    delayMs: [0, 40],
    persistMs: [0, 30],
  }

  let wipesLeft = Math.floor((size - 1) / 2)
  const clusters = new Set<string | null>()
  for (let i = 0; i < 150; i++) {
    cluster.run(chance.between(1, 30))
    const node = chance.pick([...cluster.nodes.values()])
    if (!cluster.isUp(node)) {
      if (!wasTurnedAway(node)) cluster.restart(node)
    } else if (chance.happens(0.15)) {
      cluster.crash(node, chance.between(0, node.pending.length))
      if (wipesLeft > 0 && chance.happens(0.3)) {
        wipesLeft -= 1
        cluster.wipe(node, {
          uuid: `disk ${node.id} of step ${i}`,
          newClusterId: `of disk ${node.id} of step ${i}`,
        })
      }
    }
    for (const { status } of cluster.nodes.values()) if (status.commit > 0) clusters.add(status.clusterId)
    assert(clusters.size <= 1, `seed ${seed}: entries are committed in ${[...clusters].join(' and ')}`)
  }

  return clusters.size > 0
}

function wasTurnedAway({ refusals }: Node): boolean {
  return refusals.some(({ reason }) => reason === 'wipedReceiver')
}
