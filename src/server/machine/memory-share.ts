import { totalmem } from 'node:os'
import { FatalError } from 'dmq-wire/base/errors'
import { MEMORY_BYTES_MIN } from '../storage/memory-budgets.ts'

const MIB = 1024 * 1024
/** What the metadata node and the server's own process take of a container's memory. */
const OTHERS_BYTES = 256 * MIB

/**
 * Returns the memory of each storage node: an equal part of `--memory`, or of the container's limit. Null: there is
 * neither, and each takes its default. Throws {@link FatalError}.
 */
export function memoryShare(
  given: number | null,
  nodes: number,
  limit = process.constrainedMemory(),
  machine = totalmem(),
): number | null {
  if (given === null && (limit <= 0 || limit >= machine)) return null
  const share = Math.floor((given ?? limit - OTHERS_BYTES) / nodes)
  if (share >= MEMORY_BYTES_MIN || nodes === 1) return Math.max(share, MEMORY_BYTES_MIN)

  const mib = (bytes: number): string => `${Math.floor(bytes / MIB)}MiB`
  const least = nodes * MEMORY_BYTES_MIN + (given === null ? OTHERS_BYTES : 0)
  const has = given === null ? `the container's limit is ${mib(limit)}` : `--memory is ${mib(given)}`
  throw new FatalError(
    `${has}, and a server with ${nodes} storage nodes needs at least ${mib(least)}. Give more memory, or run fewer nodes`,
  )
}
