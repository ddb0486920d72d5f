import { bytesOf } from '../../shared/protocol/rest/record-line.ts'
import type { AnyJob } from '../../shared/protocol/rest/tracked-as-found.ts'
import type { Searched } from '../delivery/job-store/job-filter.ts'
import { jobNameOf } from '../delivery/job-store/job-id.ts'

export function searchedOf({ id, status, partition, offset, reason, record }: AnyJob): Searched {
  const headers = (record?.headers ?? []).map(({ name, value }) => ({ name, value: bytesOf(value) }))
  return {
    id,
    name: status?.name ?? jobNameOf(headers),
    position: { partition, offset },
    reason: reason ?? '',
    key: bytesOf(record?.key ?? null),
    value: bytesOf(record?.value ?? null),
    headers,
  }
}
