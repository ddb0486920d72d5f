import { counted } from 'dmq-wire/base/counted'
import type { Broker } from '../../../shared/metadata/broker.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { waitingRows } from '../../../shared/metadata/missing-disks.ts'
import { type Advice, advice, dmq } from './advice.ts'
import type { Finding } from './finding.ts'
import { finding } from './finding.ts'

/** Explains that a broker has started without its disk. Null: it has the disk, or is refilled. */
export function whyDiskMissing(image: Image, broker: Broker): Finding | null {
  const { brokerId, diskMissingSince: since, missingDisks = [] } = broker
  if (since === undefined) return null

  const waiting = missingDisks.reduce((sum, disk) => sum + waitingRows(image, disk).length, 0)
  const what = `broker ${brokerId} has started without its disk: its data directory is empty, or an older copy`
  if (waiting === 0)
    return finding('DISK_MISSING', what, {
      since,
      remedy: `if a volume is not mounted, stop broker ${brokerId}, mount it, and start again; a new disk is refilled by itself`,
    })
  return finding('DISK_MISSING', `${what}. That disk has the last copy of ${counted(waiting, 'partition')}`, {
    since,
    remedy: diskRemedy([brokerId], '--all'),
  })
}

/** `name`: the partition that waits; `--all` for all of them. */
export function diskRemedy(brokerIds: readonly number[], name: string): Advice {
  return advice`start broker ${brokerIds.join(' or ')} with its disk mounted, and it leads again; if the disk is lost permanently, ${dmq('leader elect', [name], { '--unclean': true })} gives up its records`
}
