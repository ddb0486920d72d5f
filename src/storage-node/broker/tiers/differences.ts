import type { OffsetRange, TierRow } from '../../../shared/metadata/tier.ts'
import type { LogOwner } from '../../records/records-parts.ts'
import type { ListedSegment } from '../../tiers/keys.ts'
import { SegmentTree } from '../../tiers/segment-tree.ts'
import { foldersOf, type TierParts } from './tier-parts.ts'

export type Difference =
  /** An object with the number of a listed one, which therefore never will be listed. */
  | { readonly orphan: ListedSegment }
  /** Listed records that their segment does not have. */
  | { readonly missing: OffsetRange; readonly key: string }

/** Compares the objects of a partition with its list. It reads one footer for each group of segments, and no records. */
export async function* differences(
  owner: LogOwner,
  row: TierRow,
  { store, clusterView }: Pick<TierParts, 'store' | 'clusterView'>,
): AsyncGenerator<Difference> {
  for (const folder of foldersOf(clusterView, owner)) {
    const objects = store.list(folder, 0, row.number + 1)
    let next = await objects.next()
    for await (const { ref, from, to, bytes } of new SegmentTree(store, row).segments(() => true)) {
      let isThere = false
      for (; !next.done && next.value.number <= ref.number; next = await objects.next())
        if (next.value.key === ref.key) isThere = bytes > 0
        else if (next.value.number === ref.number) yield { orphan: next.value }
      if (!isThere && from < to && ref.key.startsWith(`${folder}/`))
        yield { missing: { from, to }, key: ref.key }
    }
    for (; !next.done; next = await objects.next())
      if (next.value.number === row.last?.number && next.value.key !== row.last.key)
        yield { orphan: next.value }
  }
}
