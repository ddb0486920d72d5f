import type { AsyncDisk, AsyncFile } from '../../src/io/async-disk.ts'
import { asyncDisk } from '../../test/unit/io/async-memory-disk.ts'
import type { MemoryDisk } from '../../test/unit/io/memory-disk.ts'
import type { Chance } from '../chance.ts'
import type { ProcessLife } from '../world/process-life.ts'
import type { Timeline } from '../world/timeline.ts'

/** A stuck call looks this often whether it may end: the peace frees a disk before its time. */
const STUCK_LOOK_MS = 50

export type BrokerDiskParts = {
  readonly disk: MemoryDisk
  readonly life: ProcessLife
  readonly timeline: Timeline
  readonly chance: Chance
  /** A call takes up to this long. */
  readonly callMs: number
  /** No call ends before this time. */
  readonly stuckUntil: () => number
}

/** The disk of a machine as one process uses it for records: each call takes a while, and none outlives the process. */
export function brokerDisk({ disk, life, timeline, chance, callMs, stuckUntil }: BrokerDiskParts): AsyncDisk {
  const device = asyncDisk(disk)
  const late = <T>(work: () => Promise<T>): Promise<T> =>
    new Promise((resolve, reject) => {
      const finish = (): void => {
        if (timeline.now < stuckUntil() && life.alive) timeline.after(STUCK_LOOK_MS, finish)
        else life.enter('disk', () => void work().then(resolve, reject))
      }
      timeline.after(chance.fraction() * callMs, finish)
    })
  const lateFile = (file: AsyncFile): AsyncFile => ({
    size: () => late(() => file.size()),
    read: (target, position) => late(() => file.read(target, position)),
    write: (bytes, position) => late(() => file.write(bytes, position)),
    // Two steps: after a power failure between them, some of the bytes may be on the device.
    async writeDurably(bytes, position) {
      await late(() => file.write(bytes, position))
      await late(() => file.sync())
    },
    sync: () => late(() => file.sync()),
    close: () => late(() => file.close()),
  })
  return {
    makeFolder: path => late(() => device.makeFolder(path)),
    list: path => late(() => device.list(path)),
    readFile: path => late(() => device.readFile(path)),
    replaceFile: (path, bytes) => late(() => device.replaceFile(path, bytes)),
    open: async (path, mode) => lateFile(await late(() => device.open(path, mode))),
    rename: (from, to) => late(() => device.rename(from, to)),
    remove: path => late(() => device.remove(path)),
    removeFolder: path => late(() => device.removeFolder(path)),
    syncFolder: path => late(() => device.syncFolder(path)),
  }
}
