import type { Command } from '../../../src/shared/metadata/command.ts'
import { ALL_MOVES_KEEP_COPIES } from '../../../src/shared/metadata/features.ts'
import type { Image } from '../../../src/shared/metadata/image.ts'
import { countOf, membersOf } from '../../../src/shared/metadata/replication.ts'
import type { Partition } from '../../../src/shared/metadata/table/partition-table.ts'
import { excused } from '../excuses.ts'
import { show } from './brokers-names.ts'
import { leastIsr } from './brokers-trust.ts'
import { violated } from './violation.ts'

type Changed = { readonly before: Partition | null; readonly now: Partition }

/** Checks that no more moves begin than may run at once, no matter who wants them (B11). The others wait, or are left for later. */
export class MoveLimit {
  readonly #configured: number

  constructor(configured: number) {
    this.#configured = configured
  }

  /** `all`: the partitions as they were before the command, and those of topics that are gone. */
  check(image: Image, command: Command, changed: readonly Changed[], all: Iterable<Partition>): void {
    if (command.type !== 'AlterReplicasCommand') return
    const ended = changed.filter(
      ({ before, now }) => before !== null && copies(image, before) && !copies(image, now),
    )
    const going = [...all].filter(each => exists(image, each) && copies(image, each)).length - ended.length

    const begun = changed.filter(
      each => copies(image, each.now) && !(each.before !== null && isMoving(each.before)),
    )
    const limit = image.cluster.movesMax ?? this.#configured
    const isOld = image.cluster.features['metadata.version']! < 4
    if (begun.length === 0 || going + begun.length <= limit) {
      // The move that is replaced may have stood still.
      const replacing = changed.filter(
        ({ before, now }) =>
          before !== null && isMoving(before) && !copies(image, before) && copies(image, now),
      )
      if (replacing.length > 0 && going + begun.length + replacing.length > limit)
        excused('move-replaces-move')
      return
    }
    if (excused('move-at-old-level', isOld)) return

    const names = changed.map(({ now }) => show(image, now)).join('; ')
    violated(
      'B11',
      `${going} partitions are copied, ${limit} may be, and ${begun.length} more begin: ${names}`,
    )
  }
}

function exists(image: Image, { topicId }: Partition): boolean {
  return image.topicById(topicId) !== undefined
}

function isMoving({ reassignment }: Pick<Partition, 'reassignment'>): boolean {
  return reassignment !== null && reassignment.waiting === undefined
}

/** Returns whether an active broker is to get a replica, and has not caught up with the leader yet. Without a leader nothing is copied. */
function copies(image: Image, { replicas, isr, leader, reassignment }: Partition): boolean {
  if (leader === null) return false
  const awaited = (reassignment?.adding ?? 0) & ~isr
  return countOf(awaited) > 0 && replicas.some((id, i) => (awaited & (1 << i)) !== 0 && image.isActive(id))
}

/** Checks that a move which ends, or is given up, takes no replica away that is needed for `min.insync.replicas` (B13). */
export function checkCopies(image: Image, command: Command, before: Partition, now: Partition): void {
  // A broker that leaves in the same command has no say any more.
  const gone = membersOf(before.replicas, before.isr).filter(
    id => !now.replicas.includes(id) && image.isActive(id),
  )
  const least = leastIsr(now, image)
  const isOld = image.cluster.features['metadata.version']! < ALL_MOVES_KEEP_COPIES
  if (gone.length > 0 && countOf(now.isr) < least && !excused('move-at-old-level', isOld))
    violated('B13', `${command.type} takes ${gone} away, and leaves ${show(image, now)}`)
}
