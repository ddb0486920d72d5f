import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { type AcceptedCommand, ChangeRing } from '../../../../../src/shared/metadata/change-ring.ts'
import { type Command, encodeCommand } from '../../../../../src/shared/metadata/command.ts'
import { apply } from '../../../../../src/shared/metadata/metadata.ts'
import type { ImageView } from '../../../../../src/shared/protocol/rest/metadata-json.ts'
import {
  type Delta,
  type KnownController,
  MetadataCopy,
} from '../../../../../src/storage-node/node/copy/metadata-copy.ts'
import { Chance } from '../../../../harness/chance.ts'
import { History } from '../../../shared/metadata/history.ts'
import { type Intent, Machine, newTopic, plainBroker, viewOf } from '../../../shared/metadata/machine.ts'

const CLUSTER = 'cluster A'
const SEED = process.env.SEED === undefined ? null : Number(process.env.SEED)

/** A metadata node as a storage node sees it: it has snapshots, and deltas between two of its versions. */
class Source {
  readonly machine = new Machine()
  readonly ring = new ChangeRing(0)
  readonly #clusterId: string
  readonly #recoveryEpoch: number

  constructor(clusterId = CLUSTER, recoveryEpoch = 0) {
    this.#clusterId = clusterId
    this.#recoveryEpoch = recoveryEpoch
  }

  get version(): number {
    return this.machine.image.version
  }

  get stateHash(): string {
    return this.machine.image.stateHash
  }

  accept(intent: Intent): this {
    this.machine.accept(intent)
    return this.#note({ time: this.machine.index * 1000, ...intent } as Command)
  }

  /** Applies the next command of a history. It may be rejected. */
  step(history: History): void {
    const command = history.next(this.machine.image)
    const applied = this.machine.apply(command)
    if ('changes' in applied && applied.changes.length > 0) this.#note(command)
  }

  #note(command: Command): this {
    const { version } = this.machine.image
    const commandData = encodeCommand(command)
    this.ring.add({ version, commandType: command.type, commandData, topics: [], brokers: [] })
    return this
  }

  /** Returns everything from `fromVersion` up to now. */
  delta(fromVersion: number, changed: Partial<Delta> = {}): Delta {
    return {
      clusterId: this.#clusterId,
      recoveryEpoch: this.#recoveryEpoch,
      fromVersion,
      version: this.version,
      stateHash: this.stateHash,
      commands: this.commands(fromVersion),
      ...changed,
    }
  }

  commands(fromVersion: number): AcceptedCommand[] {
    return [...this.ring.since(fromVersion)!]
  }

  view(): ImageView {
    return viewOf(this.machine.image)
  }

  /** Returns the copy of a storage node that has everything this node has. */
  copy(): MetadataCopy {
    const copy = new MetadataCopy()
    assert.equal(copy.applySnapshot(this.#clusterId, this.#recoveryEpoch, this.view()), 'applied')
    return copy
  }
}

function someSource(): Source {
  return new Source()
    .accept(plainBroker(1))
    .accept(plainBroker(2))
    .accept(newTopic('t', [[1, 2]]))
}

/** Checks that the copy equals the present state of the source. */
function assertEqual(copy: MetadataCopy, { machine }: Source): void {
  assert.deepEqual(viewOf(copy.image), viewOf(machine.image))
}

/** Checks that `act` changes nothing in the copy. */
function assertUntouched(copy: MetadataCopy, act: () => void): void {
  const state = () => [viewOf(copy.image), copy.controller, copy.clusterId]
  const before = state()
  act()
  assert.deepEqual(state(), before)
}

describe('who the controller is', () => {
  const controller = (id: number, term: number): KnownController => ({ id, url: `http://node${id}`, term })

  test('a newer term always changes it, also back to a node that led before', () => {
    const copy = new MetadataCopy()
    for (const announced of [controller(1, 3), controller(2, 4), controller(1, 9)]) {
      assert.equal(copy.heardController(announced), true)
      assert.deepEqual(copy.controller, announced)
    }
  })

  test('a message of an older term changes nothing, and is to be ignored', () => {
    const copy = someSource().copy()
    copy.heardController(controller(2, 4))
    assertUntouched(copy, () => assert.equal(copy.heardController(controller(1, 3)), false))
  })

  test('a message of the same term counts, and may bring another address', () => {
    const copy = new MetadataCopy()
    copy.heardController(controller(2, 4))
    assert.equal(copy.heardController({ ...controller(2, 4), url: 'http://elsewhere' }), true)
    assert.equal(copy.controller?.url, 'http://elsewhere')
  })

  test('a controller that does not answer is forgotten, but not its term', () => {
    const copy = new MetadataCopy()
    copy.heardController(controller(2, 4))
    copy.forgetController()
    assert.equal(copy.controller?.url, '')
    assert.equal(copy.heardController(controller(1, 3)), false)
    assert.equal(copy.heardController(controller(2, 4)), true)
    assert.equal(copy.controller?.url, 'http://node2')
  })

  test('nobody is forgotten where nobody was known', () => {
    const copy = new MetadataCopy()
    copy.forgetController()
    assert.equal(copy.controller, null)
  })

  test('a newer term does not depend on the version of the data that comes with it', () => {
    const source = someSource()
    const copy = source.copy()
    copy.heardController(controller(1, 3))
    assert.equal(copy.heardController(controller(2, 4)), true)
    assert.equal(copy.applyDelta(source.delta(0, { version: 1, commands: [] })), 'stale')
    assert.equal(copy.controller?.id, 2)
  })
})

describe('a delta', () => {
  test('that follows is replayed, to the very image of the controller', () => {
    const source = someSource()
    const copy = source.copy()
    const from = source.version
    source.accept(source.machine.status(1, 'OFFLINE')).accept(plainBroker(3))
    assert.equal(copy.applyDelta(source.delta(from)), 'applied')
    assertEqual(copy, source)
  })

  test('on a node that has none yet is a gap', () => {
    const copy = new MetadataCopy()
    assertUntouched(copy, () => assert.equal(copy.applyDelta(someSource().delta(0)), 'gap'))
  })

  test('that begins behind what is here is a gap: something between is missing', () => {
    const source = someSource()
    const copy = source.copy()
    source.accept(plainBroker(3))
    const from = source.version
    source.accept(plainBroker(4))
    assertUntouched(copy, () => assert.equal(copy.applyDelta(source.delta(from)), 'gap'))
  })

  test('without commands, or with fewer than it promises, is a gap', () => {
    const source = someSource()
    const copy = source.copy()
    const from = source.version
    source.accept(plainBroker(3)).accept(plainBroker(4))
    const { commands: _rows, ...rowsOnly } = source.delta(from)
    assertUntouched(copy, () => assert.equal(copy.applyDelta(rowsOnly), 'gap'))
    assertUntouched(copy, () => assert.equal(copy.applyDelta(source.delta(from, { commands: [] })), 'gap'))
    const half = source.delta(from, { commands: source.commands(from).slice(0, 1) })
    assert.equal(copy.applyDelta(half), 'gap')
    assert.equal(copy.image.version, from + 1, 'what did come is not lost')
    assert.equal(copy.applyDelta(source.delta(copy.image.version)), 'applied')
    assertEqual(copy, source)
  })

  test('that tells only that there is something newer is a gap', () => {
    const source = someSource()
    const copy = source.copy()
    source.accept(plainBroker(3))
    const notice = source.delta(source.version, { commands: [] })
    assertUntouched(copy, () => assert.equal(copy.applyDelta(notice), 'gap'))
  })

  test('that comes twice is applied once', () => {
    const source = someSource()
    const copy = source.copy()
    const delta = () => source.delta(from)
    const from = source.version
    source.accept(source.machine.status(1, 'OFFLINE'))
    assert.equal(copy.applyDelta(delta()), 'applied')
    assertUntouched(copy, () => assert.equal(copy.applyDelta(delta()), 'applied'))
  })

  test('that overlaps with what is here is applied from where it is new', () => {
    const source = someSource()
    const from = source.version
    source.accept(source.machine.status(1, 'OFFLINE'))
    const copy = source.copy()
    source.accept(source.machine.status(1, 'ONLINE')).accept(plainBroker(3))
    assert.equal(copy.applyDelta(source.delta(from)), 'applied')
    assertEqual(copy, source)
  })

  test('of an older version is stale, and never overwrites what is newer', () => {
    const source = someSource()
    const old = source.delta(0)
    source.accept(source.machine.status(1, 'OFFLINE'))
    const copy = source.copy()
    assertUntouched(copy, () => assert.equal(copy.applyDelta(old), 'stale'))
  })

  test('may stop short of the newest version, without a hash to compare', () => {
    const source = someSource()
    const copy = source.copy()
    const from = source.version
    source.accept(plainBroker(3)).accept(plainBroker(4))
    const [first] = source.commands(from)
    const { stateHash: _none, ...part } = source.delta(from, { version: first!.version, commands: [first!] })
    assert.equal(copy.applyDelta(part), 'applied')
    assert.equal(copy.image.version, first!.version)
  })

  test('of a command that this release does not know throws, and says what to do', () => {
    const source = someSource()
    const copy = source.copy()
    const unknown = { version: source.version + 1, commandType: 'NewCommand', commandData: '{}' }
    const delta = source.delta(source.version, { version: source.version + 1, commands: [unknown] })
    assertUntouched(copy, () =>
      assert.throws(() => copy.applyDelta(delta), /holds a NewCommand, .*: upgrade this storage node/),
    )
  })

  test('that is broken off by a fault leaves the node at the last version that it has whole', () => {
    const source = someSource()
    const copy = source.copy()
    const from = source.version
    source.accept(plainBroker(3)).accept(plainBroker(4))
    const [first, second] = source.commands(from)
    const broken = source.delta(from, { commands: [first!, { ...second!, commandData: '{' }] })
    assert.throws(() => copy.applyDelta(broken))
    assert.equal(copy.image.version, first!.version)
    assert.equal(copy.applyDelta(source.delta(from)), 'applied')
    assertEqual(copy, source)
  })
})

describe('a node that disagrees', () => {
  /** Returns a copy that differs from its source only in the rack of one broker. */
  function parted(): { source: Source; copy: MetadataCopy } {
    const source = someSource()
    const copy = new Source()
      .accept(plainBroker(1, { rack: 'x' }))
      .accept(plainBroker(2))
      .copy()
    apply(copy.image, { ...newTopic('t', [[1, 2]]), time: 3_000 } as Command, 3)
    assert.equal(copy.image.version, source.version)
    return { source, copy }
  }

  test('finds out by the hash of a delta', () => {
    const { source, copy } = parted()
    const from = source.version
    source.accept(plainBroker(3))
    assert.equal(copy.applyDelta(source.delta(from)), 'diverged')
  })

  test('finds out by the hash of the version that it has already', () => {
    const { source, copy } = parted()
    assertUntouched(copy, () => assert.equal(copy.applyDelta(source.delta(0)), 'diverged'))
  })

  test('finds out when it rejects what the controller accepted, hash or not, first or last', () => {
    for (const last of [true, false]) {
      const source = someSource()
      const copy = source.copy()
      const from = source.version
      apply(copy.image, { type: 'DeleteTopicCommand', time: 0, topicName: 't' }, from + 1)
      source.accept(plainBroker(5))
      source.accept({ type: 'DeleteTopicCommand', topicName: 't' })
      if (!last) source.accept(plainBroker(6))
      const { stateHash: _none, ...delta } = source.delta(from + 1)
      assert.equal(copy.applyDelta(delta), 'diverged')
    }
  })

  test('finds out when a command that changed something at the controller changes nothing here', () => {
    const source = someSource()
    const copy = source.copy()
    const from = source.version
    const offline = source.machine.status(1, 'OFFLINE')
    apply(copy.image, { ...offline, time: 0 } as Command, from + 1)
    source.accept(plainBroker(5)).accept(offline).accept(plainBroker(6))
    const { stateHash: _none, ...delta } = source.delta(from + 1)
    assert.equal(copy.applyDelta(delta), 'diverged')
  })

  test('is mended by a snapshot of the same version', () => {
    const { source, copy } = parted()
    assert.equal(copy.applySnapshot(CLUSTER, 0, source.view()), 'applied')
    assertEqual(copy, source)
    assert.equal(copy.applyDelta(source.delta(0)), 'applied')
  })
})

test('an image that does not follow from the copy is told once, and a recovery by its epoch', () => {
  const source = someSource()
  const copy = source.copy()
  const other = new Source().accept(plainBroker(1)).accept(plainBroker(2)).accept(plainBroker(3))
  const headOf = ({ version, stateHash }: Source, recoveryEpoch = 0) => ({
    clusterId: CLUSTER,
    recoveryEpoch,
    version,
    stateHash,
  })

  assert.equal(copy.install(headOf(other), other.copy().image, true), 'applied')
  assert.equal(copy.changedPartitions.takeGoneBack(), true)

  assert.equal(copy.install(headOf(source, 1), source.copy().image), 'applied')
  assert.deepEqual([copy.changedPartitions.takeGoneBack(), copy.recoveryEpoch], [false, 1])
})

describe('a snapshot', () => {
  test('is taken whole, and deltas follow it', () => {
    const source = someSource()
    const copy = source.copy()
    assertEqual(copy, source)
    assert.equal(copy.clusterId, CLUSTER)
    const from = source.version
    source.accept(plainBroker(3))
    assert.equal(copy.applyDelta(source.delta(from)), 'applied')
    assertEqual(copy, source)
  })

  test('of an older version is stale, and never overwrites what is newer', () => {
    const source = someSource()
    const old = source.view()
    const copy = source.accept(plainBroker(3)).copy()
    assertUntouched(copy, () => assert.equal(copy.applySnapshot(CLUSTER, 0, old), 'stale'))
  })

  test('of an empty cluster is taken by a node that has nothing', () => {
    const copy = new Source().copy()
    assert.equal(copy.clusterId, CLUSTER)
    assert.equal(copy.image.version, 0)
    const source = someSource()
    assert.equal(copy.applyDelta(source.delta(0)), 'applied')
    assertEqual(copy, source)
  })

  test('without the hash that it claims throws, and what is here stays', () => {
    const source = someSource()
    const copy = source.copy()
    source.accept(plainBroker(3))
    const view = source.view()
    const damaged: [string, ImageView][] = [
      ['another hash', { ...view, stateHash: '0123456789abcdef' }],
      ['a row missing', { ...view, brokers: view.brokers.slice(1) }],
      ['a row changed', { ...view, brokers: view.brokers.map(broker => ({ ...broker, rack: 'z' })) }],
    ]
    for (const [what, one] of damaged)
      assertUntouched(copy, () =>
        assert.throws(() => copy.applySnapshot(CLUSTER, 0, one), /of version 4 has hash .*, it claims/, what),
      )
  })

  test('that cannot be read throws, and what is here stays', () => {
    const source = someSource()
    const copy = source.copy()
    source.accept(plainBroker(3))
    const twice = { ...source.view(), topics: [...source.view().topics, ...source.view().topics] }
    const { topics: _none, ...without } = source.view()
    for (const view of [twice, without as ImageView])
      assertUntouched(copy, () =>
        assert.throws(() => copy.applySnapshot(CLUSTER, 0, view), /snapshot of version 4 is not readable/),
      )
  })
})

describe('another cluster', () => {
  test('is everybody else, once the node belongs to one', () => {
    const copy = new MetadataCopy()
    assert.equal(copy.isOurs('cluster B'), true)
    copy.applySnapshot(CLUSTER, 0, someSource().view())
    assert.equal(copy.isOurs(CLUSTER), true)
    assert.equal(copy.isOurs('cluster B'), false)
  })

  /** Both clusters count their versions alike, so nothing but the id tells them apart. */
  test('cannot change anything here: neither its deltas nor its snapshots are taken', () => {
    const copy = someSource().copy()
    const foreign = new Source('cluster B').accept(plainBroker(1)).accept(plainBroker(2))
    foreign.accept(newTopic('t', [[1, 2]]))
    const from = foreign.version
    foreign.accept(plainBroker(7)).accept(plainBroker(8))
    assertUntouched(copy, () => assert.equal(copy.applyDelta(foreign.delta(from)), 'stale'))
    assertUntouched(copy, () => assert.equal(copy.applyDelta(foreign.delta(0)), 'stale'))
    assertUntouched(copy, () => assert.equal(copy.applySnapshot('cluster B', 0, foreign.view()), 'stale'))
    assertUntouched(copy, () => assert.equal(copy.applySnapshot('cluster B', 5, foreign.view()), 'stale'))
  })
})

describe('a newer recovery epoch', () => {
  test('needs a full snapshot: versions of the time before it mean something else', () => {
    const copy = someSource().copy()
    const recovered = new Source(CLUSTER, 1).accept(plainBroker(1)).accept(plainBroker(2))
    recovered.accept(newTopic('t', [[1, 2]]))
    const from = recovered.version
    recovered.accept(plainBroker(3))
    assertUntouched(copy, () => assert.equal(copy.applyDelta(recovered.delta(from)), 'gap'))
    assertUntouched(copy, () => assert.equal(copy.applyDelta(recovered.delta(from, { version: 1 })), 'gap'))
    assert.equal(copy.applySnapshot(CLUSTER, 1, recovered.view()), 'applied')
    assertEqual(copy, recovered)
  })

  test('overwrites newer versions of the time before it', () => {
    const copy = someSource().accept(plainBroker(3)).accept(plainBroker(4)).copy()
    const recovered = new Source(CLUSTER, 1).accept(plainBroker(9))
    assert.equal(copy.applySnapshot(CLUSTER, 1, recovered.view()), 'applied')
    assertEqual(copy, recovered)
  })

  test('is not left again: what comes from before it is stale, however new', () => {
    const copy = new Source(CLUSTER, 1).accept(plainBroker(9)).copy()
    const lost = someSource().accept(plainBroker(3))
    assertUntouched(copy, () => {
      assert.equal(copy.applySnapshot(CLUSTER, 0, lost.view()), 'stale')
      assert.equal(copy.applyDelta(lost.delta(1)), 'stale')
    })
  })
})

/**
 * Updates of a random history arrive late, twice, out of order or not at all. The node pulls if it reports a gap. It must never go
 * back, and every image that it has must be one that the controller had. In the end it must agree with the controller. Replay one
 * run:
 *
 *     SEED=17 node --test test/unit/storage-node/node/copy/metadata-copy.test.ts
 */
test('a node that hears of a history in disorder holds only images that were, never goes back, and agrees in the end', () => {
  const outcomes = new Map<string, number>()
  for (const seed of SEED === null ? Array.from({ length: 40 }, (_, i) => i + 1) : [SEED]) {
    const history = new History(seed)
    const chance = new Chance(seed)
    const source = new Source()
    const copy = new MetadataCopy()
    const hashes = new Map([[0, source.stateHash]])
    const snapshots: ImageView[] = []
    for (let step = 0; step < 200; step++) {
      source.step(history)
      hashes.set(source.version, source.stateHash)
      if (chance.happens(0.1)) snapshots.push(source.view())
      if (chance.happens(0.4)) continue
      const before = copy.image.version
      const outcome =
        snapshots.length > 0 && chance.happens(0.1)
          ? copy.applySnapshot(CLUSTER, 0, chance.pick(snapshots))
          : copy.applyDelta(late(source, hashes, chance))
      outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1)
      if (outcome === 'gap' && chance.happens(0.5)) copy.applySnapshot(CLUSTER, 0, source.view())
      assert(copy.image.version >= before, `seed ${seed}: back from ${before} to ${copy.image.version}`)
      assert.equal(copy.image.stateHash, hashes.get(copy.image.version), `seed ${seed}, step ${step}`)
    }
    copy.applySnapshot(CLUSTER, 0, source.view())
    assertEqual(copy, source)
  }
  assert.equal(outcomes.get('diverged'), undefined)
  if (SEED === null) for (const outcome of ['applied', 'stale', 'gap']) assert(outcomes.get(outcome)! > 100)
})

/** Returns a random part of the history so far. */
function late(source: Source, hashes: ReadonlyMap<number, string>, chance: Chance): Delta {
  const versions = [...hashes.keys()]
  const newest = versions.length - 1
  const [first, last] = [chance.between(0, newest), chance.happens(0.5) ? newest : chance.between(0, newest)]
  const [fromVersion, version] = [versions[Math.min(first, last)]!, versions[Math.max(first, last)]!]
  const commands = source.commands(fromVersion).filter(command => command.version <= version)
  return source.delta(fromVersion, { version, stateHash: hashes.get(version)!, commands })
}
