import type { AsyncDisk } from './async-disk.ts'
import type { Clock } from './clock.ts'
import type { Disk } from './disk.ts'
import type { Random } from './random.ts'
import type { Sockets } from './sockets.ts'

/** Disk, network, clock and chance: everything that a node runs on. The simulator and the test cluster bring their own. */
export type World = {
  readonly disk: Disk
  /** The same disk, for code that must not block on it. */
  readonly asyncDisk: AsyncDisk
  readonly sockets: Sockets
  readonly clock: Clock
  readonly random: Random
}
