import type { Clock } from '../../shared/io/clock.ts'
import type { Disk } from '../../shared/io/disk.ts'
import { FreeSpaceWatch } from '../../shared/io/free-space-watch.ts'
import type { BrokerSpace } from '../../storage-node/broker/broker.ts'
import type { Log } from '../log/logger.ts'

export type SpaceParts = {
  readonly disk: Disk
  readonly clock: Clock
  readonly log: Log
  /** Called when this node must stop copying records from others, and when it may go on. */
  readonly mayCopy: (may: boolean) => void
}

/** Watches the space for records. A full disk would end the node, and with it all others that have the same records. */
export class RecordsSpace implements BrokerSpace {
  readonly #brokerId: number
  readonly #freeBytes: () => number
  readonly #freeBytesMin: number
  readonly #forClients: FreeSpaceWatch
  readonly #forCopies: FreeSpaceWatch

  /** Clients are refused while less than twice the minimum is free. Below the minimum nothing is copied from other nodes, either. */
  constructor(
    { brokerId, folder, freeBytesMin }: { brokerId: number; folder: string; freeBytesMin: number },
    { log, mayCopy, ...parts }: SpaceParts,
  ) {
    this.#brokerId = brokerId
    this.#freeBytes = () => freeBytesIn(parts.disk, folder)
    this.#freeBytesMin = freeBytesMin
    this.#forClients = new FreeSpaceWatch({ folder, freeBytesMin: 2 * freeBytesMin }, parts, {
      lowDisk: (free, least) => {
        const what = `the disk is nearly full: ${free} bytes are left, of which ${least} are the reserve. No client writes records until there is room`
        log('error', 'disk.low', what, { free, least })
      },
      enoughDisk: () => {
        log('info', 'disk.room', 'there is room on the disk again: records are taken')
      },
    })

    this.#forCopies = new FreeSpaceWatch({ folder, freeBytesMin }, parts, {
      lowDisk(free) {
        mayCopy(false)
        log(
          'error',
          'disk.full',
          `the disk is full: ${free} bytes are left. Nothing is copied from other brokers`,
          { free },
        )
      },
      enoughDisk: () => mayCopy(true),
    })
  }

  get writeFault(): string | null {
    const { isLow, freeBytes } = this.#forClients
    if (!isLow) return null
    return `the disk of broker ${this.#brokerId} has ${freeBytes} bytes left, of which ${2 * this.#freeBytesMin} are its reserve`
  }

  /** Retention waits for a dead job, so its dead letter is what frees the disk. Copies and acknowledgements keep the rest of the reserve. */
  hasReserveFor(bytes: number): boolean {
    return this.#freeBytes() - 2 * bytes >= 1.25 * this.#freeBytesMin
  }

  /** A compaction frees space, so it may use the reserve, except what a metadata node on the same disk needs. Of less than that it may use half. */
  get spaceForCompaction(): number {
    const free = this.#freeBytes()
    return Math.max(free - this.#freeBytesMin / 4, free / 2)
  }

  /** True from shortly before clients are refused. */
  get isGettingLow(): boolean {
    return this.spaceForClients < 2 * this.#freeBytesMin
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
  get spaceForClients(): number {
    return (this.#forClients.freeBytes ?? Number.POSITIVE_INFINITY) - 2 * this.#freeBytesMin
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
