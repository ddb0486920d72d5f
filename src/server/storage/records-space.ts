import type { Clock } from '../../shared/io/clock.ts'
import type { Disk } from '../../shared/io/disk.ts'
import { FreeSpaceWatch } from '../../shared/io/free-space-watch.ts'
import type { Broker } from '../../storage-node/broker/broker.ts'
import type { Log } from '../log/logger.ts'

export type SpaceParts = { readonly disk: Disk; readonly clock: Clock; readonly log: Log }

/** Watches the space for records. A full disk would end the node, and with it all others that have the same records. */
export class RecordsSpace {
  readonly #forClients: FreeSpaceWatch
  readonly #forCopies: FreeSpaceWatch
  readonly #reserve: number

  /** Clients are refused while less than twice the minimum is free. Below the minimum nothing is copied from other nodes, either. */
  constructor(
    options: { folder: string; freeBytesMin: number },
    { log, ...parts }: SpaceParts,
    broker: Broker,
  ) {
    const { folder, freeBytesMin } = options
    this.#reserve = 2 * freeBytesMin
    // Retention waits for a dead job, so its dead letter is what frees the disk. Copies and acknowledgements keep the rest of the reserve.
    broker.hasReserveFor = bytes => freeBytesIn(parts.disk, folder) - 2 * bytes >= 1.25 * freeBytesMin
    this.#forClients = new FreeSpaceWatch({ folder, freeBytesMin: 2 * freeBytesMin }, parts, {
      lowDisk(free, least) {
        broker.writeFault = `the disk of broker ${broker.clusterView.brokerId} has ${free} bytes left, of which ${least} are its reserve`
        const what = `the disk is nearly full: ${free} bytes are left, of which ${least} are the reserve. No client writes records until there is room`
        log('error', 'disk.low', what, { free, least })
      },
      enoughDisk() {
        broker.writeFault = null
        log('info', 'disk.room', 'there is room on the disk again: records are taken')
      },
    })

    this.#forCopies = new FreeSpaceWatch({ folder, freeBytesMin }, parts, {
      lowDisk(free) {
        broker.mayCopy(false)
        log(
          'error',
          'disk.full',
          `the disk is full: ${free} bytes are left. Nothing is copied from other brokers`,
          { free },
        )
      },
      enoughDisk: () => broker.mayCopy(true),
    })
  }

  /** True while clients are refused. */
  get isLow(): boolean {
    return this.#forClients.isLow
  }

  /** True while nothing is copied either. */
  get isFull(): boolean {
    return this.#forCopies.isLow
  }

  /** Bytes until clients are refused, as of the last second. */
  get roomForClients(): number {
    return (this.#forClients.freeBytes ?? Number.POSITIVE_INFINITY) - this.#reserve
  }

  /** Reason why clients are refused. Null: there is space. */
  get fault(): string | null {
    const { isLow, freeBytes } = this.#forClients
    return isLow ? `the disk is nearly full: ${freeBytes} bytes are left; make room` : null
  }

  stop(): void {
    this.#forClients.stop()
    this.#forCopies.stop()
  }
}

/** Returns the free space now. If the system cannot tell, the write itself will. */
export function freeBytesIn(disk: Disk, folder: string): number {
  try {
    return disk.freeBytes(folder)
  } catch {
    return Number.POSITIVE_INFINITY
  }
}

/** Returns the bytes that a compaction may write. It frees space, so it may use the reserve, except what a metadata node on the same disk needs. */
export function roomForCompaction(freeBytes: number, freeBytesMin: number): number {
  return freeBytes - freeBytesMin / 4
}
