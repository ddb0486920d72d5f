import { nodeAsyncDisk } from './node-async-disk.ts'
import { nodeClock } from './node-clock.ts'
import { nodeDisk } from './node-disk.ts'
import { nodeRandom } from './node-random.ts'
import { nodeSockets } from './sockets.ts'
import type { World } from './world.ts'

/** This machine. */
export const nodeWorld: World = {
  disk: nodeDisk,
  asyncDisk: nodeAsyncDisk,
  sockets: nodeSockets,
  clock: nodeClock,
  random: nodeRandom,
}
