import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Coordinator } from './coordinator.ts'

test('a leader gets no state in a topic that the coordinator does not know yet: its sweep would forget it', async () => {
  const { shard, machine } = await Coordinator.start()
  await shard.loading
  await shard.shares.reset('g', [])
  const keyIn = (topicId: string) => ({ group: 'g', topicId, partition: 0 })
  const [known, unknown] = [keyIn(machine.image.topic('groups')!.id), keyIn(crypto.randomUUID())]

  assert.equal(await shard.shares.load(unknown, 0, 0), 'COORDINATOR_NOT_AVAILABLE')
  await shard.shares.load(known, 0, 0)
  shard.shares.sweep()
  assert.equal(shard.shares.share(known)?.leaderEpoch, 0)
})
