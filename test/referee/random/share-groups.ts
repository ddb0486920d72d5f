import * as fc from 'fast-check'
import { batch } from '../../harness/kafka/requests.ts'
import { write } from '../cases/requests.ts'
import { ACCEPT, PATIENT, type Range, REJECT, RELEASE, RENEW, ShareScene } from '../cases/share-scene.ts'
import { kindOf, move, often, slip } from './sequence.ts'

/** From half of this limit on, both deliver a record in smaller company, each in its own way. */
const CONFIG = { 'share.delivery.count.limit': '10' }
const RELEASES_MAX = 3

const member = fc.constantFrom('m', 'n')
/** `pick` chooses among the records that the member holds, and `offBy` misses that one. */
const acknowledged = {
  member,
  pick: fc.nat(20),
  offBy: slip(-1, -2, 1),
  types: fc.array(fc.constantFrom(ACCEPT, ACCEPT, RELEASE, REJECT, RENEW), { minLength: 1, maxLength: 3 }),
}

export const SHARE_GROUP_SEQUENCES = kindOf(
  'share groups',
  fc.oneof(
    often(move('write', { records: fc.integer({ min: 1, max: 4 }) })),
    often(move('fetch', { member, maxRecords: fc.constantFrom(1, 2, 500) }), 4),
    often(move('acknowledge', acknowledged), 6),
    move('open again', { member }),
  ),
  async (stage, moves) => {
    const scene = await ShareScene.start(stage, [3], CONFIG)
    const holders = new Map<number, string>()
    let [end, releases] = [0, 0]
    const fetch = async (who: string, more: object): Promise<void> => {
      const { responses } = await scene.fetch('asked', who, more)
      for (const { firstOffset, lastOffset } of responses[0]?.partitions[0]?.acquiredRecords ?? []) {
        for (let offset = firstOffset; offset <= lastOffset; offset++) holders.set(offset, who)
        end = Math.max(end, lastOffset + 1)
      }
    }
    await fetch('m', PATIENT)
    await fetch('n', {})

    for (const one of moves) {
      if (one.do === 'write') await write(stage, scene.topic, batch(one.records))
      else if (one.do === 'fetch') await fetch(one.member, { maxRecords: one.maxRecords })
      else if (one.do === 'open again') await fetch(one.member, { shareSessionEpoch: 0 })
      else {
        const held = [...holders].flatMap(([offset, holder]) => (holder === one.member ? offset : []))
        const first = Math.max(0, (held[one.pick % held.length] ?? 0) + one.offBy)
        const types = one.types
          .slice(0, end - first)
          .map(type => (type === RELEASE && ++releases > RELEASES_MAX ? ACCEPT : type))
        if (types.length === 0) continue
        const range: Range = [first, first + types.length - 1, ...types]
        const { responses } = await scene.acknowledge('asked', one.member, [range], {
          isRenewAck: types.includes(RENEW),
        })
        if (responses[0]?.partitions[0]?.errorCode !== 0) continue
        for (const [i, type] of types.entries()) if (type !== RENEW) holders.delete(first + i)
      }
    }
  },
)
