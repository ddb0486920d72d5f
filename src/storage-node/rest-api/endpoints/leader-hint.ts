import { LEADER_HEADER } from 'dmq-wire/rest/job-limits'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { Call } from '../../../shared/rest/endpoint.ts'
import type { StorageContext } from '../context.ts'

/** Tells a client which other broker leads all partitions of a topic. There its calls would take no hop. */
export function nameLeader(
  { node }: StorageContext,
  call: Pick<Call, 'setHeader'>,
  topic: Topic | undefined,
): void {
  const { image } = node
  const rows = topic?.rows ?? []
  const leader = rows.length === 0 ? null : image.partition(rows[0]!).leader
  if (leader === null || leader === node.brokerId) return
  if (rows.every(row => image.partition(row).leader === leader)) call.setHeader(LEADER_HEADER, `${leader}`)
}
