import * as fc from 'fast-check'
import { deleteGroups, offsetCommit, offsetDelete, offsetFetch } from '../../harness/kafka/apis.ts'
import { offsetFetchRequest } from '../../harness/kafka/requests.ts'
import { move, often, waitingAndNot } from './sequence.ts'

const group = fc.constantFrom('g', 'h')
/** Each commit has this partition too: without any offset, a group lasts until Kafka's next sweep. */
const KEPT = { partitionIndex: 2, committedOffset: 0 }
/** The last one does not exist. */
const partitionIndex = fc.constantFrom(0, 0, 1, 3)

export const OFFSET_SEQUENCES = waitingAndNot(
  'offsets',
  fc.oneof(
    often(
      move('commit', {
        group,
        partitionIndex,
        committedOffset: fc.integer({ min: -1, max: 9 }),
        committedLeaderEpoch: fc.constantFrom(-1, 0, 7),
        committedMetadata: fc.constantFrom('', null, 'a note'),
      }),
    ),
    often(move('fetch', { group, isOfAll: fc.boolean() })),
    move('delete offset', { group, partitionIndex }),
    move('delete group', { group }),
  ),
  async (stage, moves, send) => {
    const topic = await stage.topic('a', {}, 3)
    // A request that is not waited for cannot be repeated when its coordinator is still loading.
    for (const name of ['g', 'h'])
      await stage.prepare(offsetFetch, 8, offsetFetchRequest(stage.name(name), topic))
    for (const one of moves) {
      const groupId = stage.name(one.group)
      if (one.do === 'commit')
        await send(offsetCommit, 9, {
          groupId,
          generationId: -1,
          topics: [{ ...topic, partitions: [one, KEPT] }],
        })
      else if (one.do === 'fetch')
        await send(offsetFetch, 8, offsetFetchRequest(groupId, one.isOfAll ? null : topic, [0, 1, 3]))
      else if (one.do === 'delete offset')
        await send(offsetDelete, 0, { groupId, topics: [{ name: topic.name, partitions: [one] }] })
      else await send(deleteGroups, 2, { groupsNames: [groupId] })
    }
  },
)
