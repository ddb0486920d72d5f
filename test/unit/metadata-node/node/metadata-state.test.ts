import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MetadataState } from '../../../../src/metadata-node/node/metadata-state.ts'
import { type Command, encodeCommand } from '../../../../src/shared/metadata/command.ts'
import { Image } from '../../../../src/shared/metadata/image.ts'
import { renderImage } from '../../../../src/shared/protocol/rest/metadata-json.ts'
import { History } from '../../shared/metadata/history.ts'
import { FakeClock, settle } from '../consensus/fake-clock.ts'

class Node {
  readonly clock = new FakeClock()
  readonly metadata = new MetadataState(this.clock)
  readonly events: string[] = []

  constructor() {
    this.metadata.onChange(({ type }) => void this.events.push(type))
  }

  apply(index: number, command: Command): void {
    this.metadata.apply(index, command.type, Buffer.from(encodeCommand(command)))
  }
}

function lived(count: number, seed = 1): { node: Node; history: History } {
  const node = new Node()
  const history = new History(seed)
  for (let index = 1; index <= count; index++) node.apply(index, history.next(node.metadata.image))
  return { node, history }
}

function transfer(from: Node, to: Node): { install: () => void } {
  const restoration = to.metadata.restore()
  for (const piece of from.metadata.capture()) restoration.take(piece)
  restoration.end()
  return restoration
}

test('a captured state is put into force at once, in place of the one before', () => {
  const { node, history } = lived(100)
  const other = lived(30, 2).node
  const before = renderImage(other.metadata.image)
  const old = other.metadata.image
  const restoration = transfer(node, other)
  assert.deepEqual(renderImage(other.metadata.image), before, 'reading changes nothing')
  restoration.install()
  assert.deepEqual(renderImage(other.metadata.image), renderImage(node.metadata.image))
  assert.equal(other.metadata.image.stateHash, node.metadata.image.stateHash)
  assert.deepEqual(renderImage(old), before, 'who still reads the old one, reads the old one')
  for (let index = 101; index <= 200; index++) {
    const command = history.next(node.metadata.image)
    for (const each of [node, other]) each.apply(index, command)
  }
  assert.equal(other.metadata.image.stateHash, node.metadata.image.stateHash)
})

test('the ring of changes begins anew where the state stands', () => {
  const { node } = lived(60)
  const other = lived(5, 2).node
  transfer(node, other).install()
  const { version } = node.metadata.image
  assert.equal(other.metadata.image.version, version)
  const ring = other.metadata.ring
  assert.notEqual(ring, node.metadata.ring)
  assert.deepEqual(ring.since(version), [])
  assert.equal(ring.since(version - 1), null, 'what led there is not known here')
})

test('who waits for a version hears that a state brought it', async () => {
  const { node } = lived(60)
  const other = new Node()
  const { version } = node.metadata.image
  const reached: string[] = []
  void other.metadata.reached(version, 1000).then(is => reached.push(`that: ${is}`))
  void other.metadata.reached(version + 1, 1000).then(is => reached.push(`next: ${is}`))
  const restoration = transfer(node, other)
  await settle()
  assert.deepEqual(reached, [])
  restoration.install()
  await settle()
  assert.deepEqual(reached, ['that: true'])
  await other.clock.pass(1000)
  assert.deepEqual(reached, ['that: true', 'next: false'])
  assert.equal(other.clock.timers, 0)
})

test('a state that is not whole is told at its end, before anything rests on it', () => {
  const { node } = lived(60)
  const other = lived(5, 2).node
  const before = renderImage(other.metadata.image)
  const restoration = other.metadata.restore()
  const pieces = [...node.metadata.capture()]
  assert.throws(() => restoration.end(), /the snapshot has an end/)
  for (const piece of pieces.slice(0, -1)) restoration.take(piece)
  assert.throws(() => restoration.end(), /the snapshot has an end/)
  assert.deepEqual(renderImage(other.metadata.image), before)
  restoration.take(pieces.at(-1)!)
  restoration.end()
  restoration.install()
  assert.deepEqual(renderImage(other.metadata.image), renderImage(node.metadata.image))
})

test('a capture goes on over the old state when another one is put into force meanwhile', () => {
  const { node } = lived(60)
  const other = lived(40, 2).node
  const expected = renderImage(other.metadata.image)
  const pieces = other.metadata.capture()[Symbol.iterator]()
  const read: Uint8Array[] = [pieces.next().value!]
  transfer(node, other).install()
  for (let next = pieces.next(); next.done !== true; next = pieces.next()) read.push(next.value)
  const third = new Node()
  const restoration = third.metadata.restore()
  for (const piece of read) restoration.take(piece)
  restoration.install()
  assert.deepEqual(renderImage(third.metadata.image), expected)
})

test('an empty state can be put into force', () => {
  const other = lived(20).node
  transfer(new Node(), other).install()
  assert.deepEqual(renderImage(other.metadata.image), renderImage(new Image()))
})
