import type { Command } from '../../../../src/shared/metadata/command.ts'
import type { Image } from '../../../../src/shared/metadata/image.ts'
import { isTiered } from '../../../../src/shared/metadata/tier-config.ts'
import type { Chance } from '../../../harness/chance.ts'

/** Draws a command of tiered storage. Some commits are stale, or leave a gap. */
export function tierCommand(image: Image, chance: Chance, time: number): Command {
  const topics = image.topicNames.map(name => image.topic(name)!)
  if (topics.length === 0 || chance.happens(0.3)) {
    const sweptTopicId = image.cluster.tiers?.deleted[0]?.topicId ?? 'none'
    const change = chance.pick([{ claims: true } as const, { formerId: 'original' }, { sweptTopicId }])
    return { type: 'ChangeTiersCommand', time, ...change }
  }
  const topic = topics.find(({ config }) => isTiered(config)) ?? chance.pick(topics)
  if (!isTiered(topic.config) || chance.happens(0.1)) {
    const config = {
      'remote.storage.enable': `${!isTiered(topic.config)}`,
      'remote.log.delete.on.disable': 'true',
    }
    return { type: 'UpdateTopicConfigCommand', time, topicName: topic.name, config }
  }

  const [{ leader, leaderEpoch }, row] = [image.partition(topic.rows[0]!), image.tierOf(topic.id, 0)]
  const [brokerId, number] = [leader ?? 0, row.number + 1]
  const last = { key: `segment-${number}`, number, footerAt: 100, footerBytes: 50 }
  return {
    type: 'CommitTierCommand',
    time,
    brokerId,
    brokerEpoch: image.broker(brokerId)?.brokerEpoch ?? 0,
    topicId: topic.id,
    partition: 0,
    leaderEpoch: leaderEpoch - Number(chance.happens(0.1)),
    from: row.end + Number(chance.happens(0.1)),
    tier: { ...row, version: row.version + 1, end: row.end + 10, number, last },
  }
}
