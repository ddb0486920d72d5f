import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { RaftOptions } from '../../../../src/metadata-node/raft/options.ts'
import { Cluster } from './cluster.ts'
import { answer, serves, unfounded, VOTERS } from './founding.ts'
import { CLUSTER_ID, diskOf, Node, TIMING, voter } from './node.ts'

const { electionTimeoutMs } = TIMING
const DELAY_MS = 20 * electionTimeoutMs

function joins(id: number, more: Partial<RaftOptions> = {}) {
  const autoJoin = { host: `host${id}`, port: 9091, replaceDelayMs: DELAY_MS }
  return { id, autoJoin, mayReplaceDisks: () => true, ...more }
}

/** The checks of the cluster know one disk for each node. The simulator judges several. */
function founded(size = 3, more: Partial<RaftOptions> = {}): Cluster {
  const cluster = new Cluster(1)
  cluster.observer = null
  const configuredVoters = Array.from({ length: size }, (_, i) => i + 1)
  for (const id of configuredVoters) cluster.add(joins(id, { configuredVoters, ...more }))
  serves(cluster)
  return cluster
}

const disks = (members: readonly { uuid: string }[]) => members.map(({ uuid }) => uuid).join()
const votersOf = (cluster: Cluster) => disks(cluster.leader()?.status.voters ?? [])
const learnersOf = (cluster: Cluster) => disks(cluster.leader()?.status.learners ?? [])
const aFollower = (cluster: Cluster) => cluster.node(cluster.leader()!.id === 3 ? 2 : 3)
const withNewDisk = (id: number) => VOTERS.map(one => (one === id ? 'new' : diskOf(one))).join()

describe('a lost disk', () => {
  test('is replaced after its silence: first a learner, then one change swaps the two', () => {
    const cluster = founded()
    const { id } = aFollower(cluster)
    const newcomer = cluster.wipe(cluster.node(id), { uuid: 'new' })
    cluster.run(DELAY_MS - electionTimeoutMs)
    assert.deepEqual([learnersOf(cluster), newcomer.status.clusterId], ['', null])
    assert.match(newcomer.status.joining!, /replaces disk-\d when that has been silent for 2 s.*mount it/)

    cluster.until(() => learnersOf(cluster) === 'new', DELAY_MS, 'a learner')
    assert.equal(votersOf(cluster), VOTERS.map(diskOf).join())
    cluster.until(() => votersOf(cluster) === withNewDisk(id), DELAY_MS, 'the swap')
    cluster.run(electionTimeoutMs)
    assert.equal(newcomer.status.joining, null)

    const leader = cluster.leader()!
    cluster.crash(leader)
    serves(
      cluster,
      VOTERS.filter(one => one !== leader.id),
      ['text 0'],
    )
  })

  test('that comes back before the swap keeps its place, and the learner is dropped', () => {
    const cluster = founded()
    const old = aFollower(cluster)
    cluster.wipe(old, { uuid: 'new' })
    cluster.until(() => learnersOf(cluster) === 'new', 2 * DELAY_MS, 'a learner')
    cluster.add(old.options, old.disk)
    cluster.run(3 * electionTimeoutMs)
    assert.deepEqual([votersOf(cluster), learnersOf(cluster)], [VOTERS.map(diskOf).join(), ''])
  })

  test('that comes back after the swap is told so, and gets nothing', () => {
    const cluster = founded()
    const old = aFollower(cluster)
    const entries = old.disk.entries.length
    cluster.wipe(old, { uuid: 'new' })
    cluster.until(() => votersOf(cluster) === withNewDisk(old.id), 2 * DELAY_MS, 'the swap')
    const back = cluster.add(old.options, old.disk)
    cluster.run(2 * DELAY_MS)
    assert.equal(back.refusals.at(-1)!.reason, 'replacedReceiver')
    assert.deepEqual([back.disk.entries.length, votersOf(cluster)], [entries, withNewDisk(old.id)])
  })

  test('is not replaced below the feature level', () => {
    const cluster = founded(3, { mayReplaceDisks: () => false })
    const newcomer = cluster.wipe(aFollower(cluster), { uuid: 'new' })
    cluster.run(3 * DELAY_MS)
    assert.deepEqual([votersOf(cluster), learnersOf(cluster)], [VOTERS.map(diskOf).join(), ''])
    assert.match(newcomer.status.joining!, /dmq features upgrade/)
  })

  test('is not replaced by a node that never got its ticket', () => {
    const cluster = founded()
    const [leader, lost] = [cluster.leader()!, aFollower(cluster)]
    cluster.crash(lost)
    const message = { type: 'joinRequest', host: 'elsewhere', port: 1, ticket: 7, wasVoter: false } as const
    for (let i = 0; i < 60; i++) {
      const envelope = leader.envelope(lost.id, message, { ...unfounded, fromUuid: 'new' })
      cluster.step(leader, { type: 'message', envelope })
      cluster.run(electionTimeoutMs)
    }
    assert.equal(learnersOf(cluster), '')
    assert.match(leader.status.newcomers[0]!.waitsFor, /has not reached it at the address/)
  })

  test('does not count through its learner: with the other voter away, nothing is committed', () => {
    const cluster = founded()
    const [leader, old] = [cluster.leader()!, aFollower(cluster)]
    const newcomer = cluster.wipe(old, { uuid: 'new' })
    cluster.until(() => learnersOf(cluster) === 'new', 2 * DELAY_MS, 'a learner')
    cluster.crash(cluster.node(VOTERS.find(id => id !== leader.id && id !== old.id)!))
    const { commit } = leader.status
    cluster.propose(leader, 'never')
    cluster.run(DELAY_MS)
    assert.equal(newcomer.status.last.index, leader.status.last.index)
    assert.ok(leader.status.commit <= commit + 1, 'at most the entry that added the learner')
    assert.equal(cluster.leader(), null)
  })

  test('and its successor do not both get the vote of one term', () => {
    const node = voter(1, 3, [1])
    const request = {
      type: 'voteRequest',
      term: 2,
      preVote: false,
      transfer: false,
      last: { index: 5, term: 1 },
    } as const
    for (const fromUuid of [diskOf(3), 'new', diskOf(3)]) node.receive(3, request, { fromUuid })
    node.persist()
    assert.deepEqual(
      node.taken().map(reply => 'granted' in reply && reply.granted),
      [true, false, true],
    )
  })
})

describe('more voters', () => {
  for (const [from, to] of [
    [1, 3],
    [3, 5],
  ] as const)
    test(`${from} grow to ${to} while the first still have the old list`, () => {
      const cluster = founded(from)
      const all = Array.from({ length: to }, (_, i) => i + 1)
      for (const id of all.slice(from))
        cluster.add(joins(id, { configuredVoters: all, newClusterId: 'other' }))
      cluster.until(
        () => votersOf(cluster) === all.map(diskOf).join() && cluster.agree(),
        DELAY_MS,
        'all vote',
      )
      assert.equal(cluster.leader()!.raft.configuration!.voters.at(-1)!.host, `host${to}`)
      cluster.crash(cluster.node(1))
      serves(cluster, all.slice(1), ['text 0'])
    })

  test('a node joins whose list is too old to have the leader', () => {
    const cluster = founded(1)
    cluster.add(joins(3, { configuredVoters: VOTERS }))
    cluster.until(() => votersOf(cluster) === 'disk-1,disk-3' && cluster.agree(), DELAY_MS, 'two vote')
    cluster.step(cluster.node(1), { type: 'transfer', target: 3 })
    cluster.until(() => cluster.leader()?.id === 3, DELAY_MS, 'the new voter leads')
    cluster.add(joins(2, { configuredVoters: [1, 2] }))
    cluster.until(() => votersOf(cluster) === VOTERS.map(diskOf).join(), DELAY_MS, 'all vote')
  })

  test('an outsider with a log begins anew, unless it has voted: then an earlier release has removed it', () => {
    const leader = founded().leader()!
    const verdicts = [false, true].map(wasVoter => {
      leader.receive(
        4,
        { type: 'joinRequest', host: 'host4', port: 1, ticket: 0, wasVoter },
        { toUuid: null },
      )
      const reply = leader.taken().at(-1)!
      return reply.type === 'joinReply' && [reply.isReplaced, /was removed/.test(reply.why)]
    })
    assert.deepEqual(verdicts, [
      [true, false],
      [false, true],
    ])
  })

  test('a voter that an operator has removed returns only when one adds it, on any disk', () => {
    const cluster = founded()
    const [leader, removed] = [cluster.leader()!, aFollower(cluster)]
    const { id } = removed
    const rest = VOTERS.filter(one => one !== id)
      .map(diskOf)
      .join()
    cluster.change(leader, { kind: 'voters', add: [], remove: [id] })
    cluster.run(2 * DELAY_MS)
    assert.match(removed.status.joining!, /was removed from the quorum, and returns only by dmq quorum add/)
    cluster.wipe(removed, { uuid: 'new' })
    cluster.run(2 * DELAY_MS)
    assert.deepEqual([votersOf(cluster), learnersOf(cluster)], [rest, ''])

    cluster.change(leader, { kind: 'addLearner', learner: { id, uuid: 'new' } })
    cluster.run(2 * DELAY_MS)
    assert.deepEqual([votersOf(cluster), learnersOf(cluster)], [rest, 'new'])
    cluster.change(leader, { kind: 'voters', add: [id], remove: [] })
    cluster.run(electionTimeoutMs)
    assert.deepEqual([votersOf(cluster), leader.raft.configuration!.removed], [withNewDisk(id), undefined])
  })
})

describe('no second cluster', () => {
  test('by the first server of a grown cluster, wiped while it still names only itself', () => {
    const cluster = founded(1)
    for (const id of [2, 3]) cluster.add(joins(id, { configuredVoters: VOTERS }))
    cluster.until(
      () => votersOf(cluster) === VOTERS.map(diskOf).join() && cluster.agree(),
      DELAY_MS,
      'all vote',
    )
    const wiped = cluster.wipe(cluster.node(1), { uuid: 'new', newClusterId: 'second' })
    // A new node's clock begins at 0.
    cluster.restart(wiped)
    cluster.until(() => wiped.status.clusterId !== null, 3 * DELAY_MS, 'it is in a cluster')
    assert.equal(wiped.status.clusterId, CLUSTER_ID)
  })

  for (const holder of VOTERS)
    test(`by three wiped nodes, if the machine of node ${holder} holds records`, () => {
      const cluster = new Cluster(1)
      for (const id of VOTERS)
        cluster.add(joins(id, { configuredVoters: VOTERS, ...(id === holder && { heldClusterId: 'old' }) }))
      cluster.run(DELAY_MS)
      assert.deepEqual(
        VOTERS.map(id => cluster.node(id).status.role),
        Array(3).fill('FOUNDING'),
      )
    })

  test('by a node that saw the others empty one after the other', () => {
    const node = new Node(joins(1, { configuredVoters: VOTERS }))
    answer(node, 2)
    node.elapse(DELAY_MS)
    answer(node, 3)
    assert.deepEqual([node.status.role, node.status.awaited], ['FOUNDING', [2]])
  })

  test('and a machine with records joins no other', () => {
    const cluster = founded(1)
    const node = cluster.add(joins(2, { configuredVoters: [1, 2], heldClusterId: 'old' }))
    cluster.run(DELAY_MS)
    assert.deepEqual([node.status.clusterId, learnersOf(cluster)], [null, ''])
    assert.match(node.refusals.at(-1)!.text, /holds records of cluster old/)
  })
})

test('an empty node listens for its whole quiet time, however long its server has taken to start', () => {
  let isListening = false
  const cluster = new Cluster(1)
  const node = cluster.add(joins(1, { configuredVoters: [1], mayFound: () => isListening }))
  cluster.run(10 * electionTimeoutMs)
  isListening = true
  cluster.run(2 * electionTimeoutMs)
  assert.equal(node.status.clusterId, null)
  cluster.until(() => node.status.clusterId !== null, 2 * electionTimeoutMs, 'it founds')
})
