import type { AsyncDisk, AsyncFile } from '../../../src/shared/io/async-disk.ts'
import { asyncDisk } from '../../harness/disks/async-memory-disk.ts'
import { systemError } from '../../harness/disks/memory-disk.ts'
import type { ProcessLife } from '../world/process-life.ts'
import type { Timeline } from '../world/timeline.ts'
import type { BrokerMachine } from './broker-machine.ts'
import { flipBit } from './disk-faults.ts'

/** A stuck call looks this often whether it may end: the peace frees a disk before its time. */
const STUCK_LOOK_MS = 50

/** Share of the reads that go wrong while a disk reads badly. */
const BAD_READS = 0.3

/** The disk of a machine as one process uses it for records: each call takes up to `callMs`, and none outlives the process. */
export function brokerDisk(
  machine: BrokerMachine,
  life: ProcessLife,
  timeline: Timeline,
  callMs: number,
): AsyncDisk {
  const { chance } = machine
  const device = asyncDisk(machine.disk)
  const late = <T>(work: () => Promise<T>): Promise<T> =>
    new Promise((resolve, reject) => {
      const finish = (): void => {
        if (timeline.now < machine.diskStuckUntil && life.alive) timeline.after(STUCK_LOOK_MS, finish)
        else life.enter('disk', () => void work().then(resolve, reject))
      }
      timeline.after(chance.fraction() * callMs, finish)
    })

  const lateFile = (file: AsyncFile, path: string): AsyncFile => ({
    size: () => late(() => file.size()),
    read: (target, position) => late(() => read(machine, { file, path, target, position }, timeline.now)),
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
    readFile: path =>
      late(async () => {
        checkReadable(machine, path)
        return device.readFile(path)
      }),
    replaceFile: (path, bytes) => late(() => device.replaceFile(path, bytes)),
    open: async (path, mode) => lateFile(await late(() => device.open(path, mode)), path),
    rename: (from, to) => late(() => device.rename(from, to)),
    remove: path => late(() => device.remove(path)),
    removeFolder: path => late(() => device.removeFolder(path)),
    syncFolder: path => late(() => device.syncFolder(path)),
  }
}

type Read = {
  readonly file: AsyncFile
  readonly path: string
  readonly target: Buffer
  readonly position: number
}

async function read(
  machine: BrokerMachine,
  { file, path, target, position }: Read,
  now: number,
): Promise<number> {
  const { chance, readsBadlyUntil } = machine
  checkReadable(machine, path, position, position + target.length)
  const count = await file.read(target, position)

  const isBad = now < readsBadlyUntil && path.endsWith('.log') && count > 0 && chance.happens(BAD_READS)
  if (isBad && chance.happens(0.5)) throw systemError('EIO', path)
  if (isBad) flipBit(target, chance.between(0, count - 1), chance.between(0, 7))
  return count
}

function checkReadable(
  { unreadable }: BrokerMachine,
  path: string,
  from = 0,
  to = Number.POSITIVE_INFINITY,
): void {
  const bad = unreadable.get(path)
  if (bad !== undefined && from < bad.to && bad.from < to) throw systemError('EIO', path)
}
