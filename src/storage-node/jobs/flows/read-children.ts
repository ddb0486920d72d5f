import type { ChildrenBody, ChildrenPage } from 'dmq-wire/rest/flow-schemas'
import { NotLeaderOrNotReady } from '../log/not-ready.ts'
import { CHILD_STATES, childCount } from '../rules/family.ts'
import { endRule } from '../rules/status.ts'
import { isPendingChild, linkIndexAt, linkIndexOf, linkRowsOf } from '../rules/table/link-rows.ts'
import type { StoredLink } from '../store/changes/flow-rows.ts'
import { linkName, resultOf } from '../store/changes/flow-rows.ts'
import { jobOf } from '../store/find-job.ts'
import { childNameOf, LISTED_BYTES } from '../store/reads/views.ts'
import type { Store } from '../store/store.ts'

const PAGE = 100

export async function readChildren(
  store: Store,
  { lock, state, after, skip, limit = PAGE, ...job }: ChildrenBody,
): Promise<ChildrenPage | 'unknownJob' | 'lockLost'> {
  const { table } = store
  const status = await store.read(reader => jobOf(reader, job))
  if (status === undefined) return 'unknownJob'
  if (lock !== undefined && endRule(status, { token: lock }) !== 'end') return 'lockLost'
  const family = status.children
  if (family === undefined) return { children: [], next: null, total: 0 }

  const states = state === undefined ? CHILD_STATES : [state]
  const from =
    state !== undefined && skip !== undefined
      ? (linkIndexAt(table, family.number, state, skip) ?? family.next)
      : (after ?? -1) + 1
  const rows = linkRowsOf(table, family.number, states, from, limit + 1)
  const page: ChildrenPage = {
    children: [],
    next: null,
    total: state === undefined ? childCount(family) : family[state],
  }
  let bytes = 0
  for (const [i, row] of rows.entries()) {
    if (i === limit || bytes >= LISTED_BYTES) return { ...page, next: linkIndexOf(rows[i - 1]!) }
    // Look the row up again, because the link may have been rewritten during this read, and compaction may
    // remove its old record.
    const link = await store.valueAt<StoredLink>(table.get(row.id), 'link')
    if (link === undefined || link.state === 'leaving' || isPendingChild(table, link.family, link.index))
      continue
    const result = await store.read(reader => resultOf(reader, linkName(link), link))
    // Listing the child without its result would wrongly suggest that its handler returned nothing. The error
    // makes the caller retry.
    if (link.isResultApart && result === undefined) throw new NotLeaderOrNotReady()
    const { ifFailed, reason = null } = link
    page.children.push({
      ...childNameOf(link),
      state: link.state,
      ifFailed,
      hasFailed: reason !== null,
      reason,
      result: result ?? null,
    })
    bytes += (result?.length ?? 0) + (reason?.length ?? 0)
  }
  return page
}
