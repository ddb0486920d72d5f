import { requestOf } from 'dmq-wire/rest/request'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { StorageAsker } from '../../node/storage-requests.ts'
import { askLeaders, askStorage } from '../../node/storage-requests.ts'
import type { CommittedAt, Position, StorageNodes } from './round.ts'

const TIMEOUT_MS = 2_000
const POSITIONS_AT_ONCE = 2_000

/** Asks the storage nodes for the survey, page by page. */
export function storageNodesOf(context: StorageAsker): StorageNodes {
  async function positionsAt(leader: number, wanted: readonly CommittedAt[]): Promise<Position[]> {
    const found: Position[] = []
    for (let i = 0; i < wanted.length; i += POSITIONS_AT_ONCE) {
      const body = { partitions: wanted.slice(i, i + POSITIONS_AT_ONCE) }
      const asked = askStorage(context, leader, requestOf(routes.positions, { body }), TIMEOUT_MS)
      const answer = await asked.catch(() => null)
      if (!Array.isArray(answer?.positions)) break
      found.push(...answer.positions)
    }
    return found
  }

  return {
    topics: brokerId =>
      allPages('topics', (after?: string) =>
        askStorage(context, brokerId, requestOf(routes.ledTopics, { query: { after } }), TIMEOUT_MS),
      ),
    groups: brokerId =>
      allPages('groups', (after?: number) =>
        askStorage(context, brokerId, requestOf(routes.coordinatedGroups, { query: { after } }), TIMEOUT_MS),
      ),
    queues: brokerId =>
      askStorage(context, brokerId, requestOf(routes.listCoordinatedQueues)).then(
        ({ queues }) => queues,
        () => null,
      ),
    positions: async wanted => (await askLeaders(context, wanted, positionsAt)).flat(),
  }
}

/** Returns the last page, with the items of all. Null: the node has not given all of them. */
async function allPages<Kind extends string, After, Page extends Record<Kind, unknown> & { next?: After }>(
  kind: Kind,
  ask: (after?: After) => Promise<Page>,
): Promise<Page | null> {
  const items: unknown[][] = []
  for (let after: After | undefined; ;) {
    const page = await ask(after).catch(() => null)
    if (page === null || !Array.isArray(page[kind])) return null
    items.push(page[kind])
    if (page.next === undefined) return { ...page, [kind]: items.flat() }
    after = page.next
  }
}
