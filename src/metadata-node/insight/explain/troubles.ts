import type { Image } from '../../../shared/metadata/image.ts'
import type { Trouble } from '../../../shared/metadata/table/partition-scan.ts'

const EXAMPLES = 5

export type TroubleCounts = Record<Trouble, number>

/** The partitions that are not as they should be. Each counts once, under its worst trouble. */
export type Troubles = {
  readonly version: number
  readonly all: TroubleCounts
  /** Rows of the first few. */
  readonly examples: Readonly<Record<Trouble, number[]>>
  /** By topic id. */
  readonly byTopic: ReadonlyMap<string, TroubleCounts>
  /** As `GET /cluster/summary` counts them: with those that have a worse trouble. */
  readonly underReplicated: number
}

export const NO_TROUBLE: Readonly<TroubleCounts> = { leaderless: 0, underMinIsr: 0, underReplicated: 0 }
const known = new WeakMap<Image, Troubles>()

/** Scans the partitions, once for each version. */
export function troublesOf(image: Image): Troubles {
  const last = known.get(image)
  if (last?.version === image.version) return last
  const all = { ...NO_TROUBLE }
  const examples: Troubles['examples'] = { leaderless: [], underMinIsr: [], underReplicated: [] }
  const byNumber: TroubleCounts[] = []
  const { underReplicated } = image.partitionHealth((row, topicNumber, trouble) => {
    if (all[trouble]++ < EXAMPLES) examples[trouble].push(row)
    byNumber[topicNumber] ??= { ...NO_TROUBLE }
    byNumber[topicNumber][trouble] += 1
  })
  const byTopic = new Map<string, TroubleCounts>()
  byNumber.forEach((counts, number) => void byTopic.set(image.topicOfNumber(number)!.id, counts))
  const troubles = { version: image.version, all, examples, byTopic, underReplicated }
  known.set(image, troubles)
  return troubles
}
