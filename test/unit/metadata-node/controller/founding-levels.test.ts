import assert from 'node:assert/strict'
import { test } from 'node:test'
import { raiseFoundingLevels } from '../../../../src/metadata-node/controller/founding-levels.ts'
import { Proposer } from '../../../../src/metadata-node/controller/proposer.ts'
import { plainBroker } from '../../shared/metadata/machine.ts'
import { Stage, WRITE } from './stage.ts'

const LEVELS = { 'metadata.version': 2 }
const levelOf = ({ metadata: { image } }: Stage) => image.cluster.features['metadata.version']

test('a new cluster begins with the levels that its controller is told', () => {
  const stage = new Stage()
  raiseFoundingLevels(LEVELS, stage)
  assert.deepEqual([levelOf(stage), stage.log], [2, ['UpdateFeaturesCommand']])
})

test('a controller that is none any more raises nothing, and the next one does', () => {
  const stage = new Stage()
  const next = new Stage()
  stage.proposer.end()
  raiseFoundingLevels(LEVELS, stage)
  assert.deepEqual([levelOf(stage), stage.log], [1, []])
  raiseFoundingLevels(LEVELS, { metadata: stage.metadata, proposer: next.proposer })
  assert.equal(levelOf(next), 2)
})

test('when something has been written, levels are left to an operator: an earlier release may have founded the cluster', async () => {
  const stage = new Stage()
  await stage.proposer.propose(plainBroker(1))
  raiseFoundingLevels(LEVELS, stage)
  assert.equal(levelOf(stage), 1)
})

test('a write that comes before the first levels are committed waits for them', async () => {
  const { metadata, clock } = new Stage()
  const committed = Promise.withResolvers<void>()
  let index = 0
  const propose = async (type: string, data: Uint8Array) => {
    await committed.promise
    return { result: metadata.apply(++index, type, data) }
  }
  const consensus = { propose } as unknown as ConstructorParameters<typeof Proposer>[0]['consensus']
  const proposer = new Proposer({ consensus, metadata, clock })
  raiseFoundingLevels({ 'metadata.version': 16 }, { metadata, proposer })
  const written = proposer.submit(WRITE, () => ({ type: 'ChangeUserCommand', name: 'ada', action: 'create' }))
  committed.resolve()
  await written
  assert.ok(metadata.image.security.users.has('ada'))
})
