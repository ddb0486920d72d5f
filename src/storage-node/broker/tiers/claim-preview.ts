import { inParallel } from '../../../shared/base/in-parallel.ts'
import type { DeletedTier } from '../../../shared/metadata/tier.ts'
import type { TierDeletions } from '../../../shared/protocol/rest/routes/tiers.ts'
import { type Deletable, expiredObjects, objectsOfTopic, sweepRulesOf, unlistedObjects } from './sweeps.ts'
import { ownerOf, type TierParts } from './tier-parts.ts'
import type { TieredPartition } from './tiered-partition.ts'

const PARTITIONS_AT_ONCE = 8

export type Claim = { readonly deletesNewer: boolean }

/** Counts what the sweeps of this node would delete after a claim. Throws {@link UnreadableRecords}. */
export async function previewClaim(
  { deletesNewer }: Claim,
  {
    partitions,
    deleted,
  }: { readonly partitions: readonly TieredPartition[]; readonly deleted: readonly DeletedTier[] },
  parts: TierParts,
): Promise<TierDeletions> {
  const present = sweepRulesOf(parts)
  const rules = { ...present, keepsNewer: present.keepsNewer && !deletesNewer }
  const total = { objects: 0, bytes: 0, partitions: 0 }
  const count = async (objects: AsyncIterable<Deletable>): Promise<void> => {
    for await (const { bytes } of objects) {
      total.objects += 1
      total.bytes += bytes
    }
  }
  const swept = partitions.flatMap(({ hosted, sweptRow: row }) =>
    row === null ? [] : [{ owner: ownerOf(hosted), row }],
  )
  if (swept.length + deleted.length > 0) await parts.tie.refuseIfWrong()
  await inParallel(swept, PARTITIONS_AT_ONCE, async ({ owner, row }) => {
    // An expired orphan is in both sweeps, and goes once.
    const unlisted = new Map<string, Deletable>()
    for await (const object of unlistedObjects(owner, row, rules)) unlisted.set(object.key, object)
    await count(without(expiredObjects(owner, row, rules), unlisted))
    total.objects += unlisted.size
    for (const { bytes } of unlisted.values()) total.bytes += bytes
  })
  for (const topic of deleted) await count(objectsOfTopic(topic, rules))
  total.partitions = swept.filter(({ row }) => row.number > 0).length
  return total
}

async function* without(
  objects: AsyncIterable<Deletable>,
  known: ReadonlyMap<string, unknown>,
): AsyncGenerator<Deletable> {
  for await (const object of objects) if (!known.has(object.key)) yield object
}
