import fs from 'node:fs'
import { retryIfBusySync } from './busy-files.ts'

/**
 * File descriptors. A process has a limited number of them (`ulimit -n`), and connections take as many as they get. So some
 * are kept back for the disk: a log that cannot open its next file ends the node.
 */
const SPARE = 16
const spare: number[] = []

/** Opens a file; where no descriptor is left, with one of those that were kept back. */
export function openKept(path: string, flags: string | number, mode?: number): number {
  for (;;) {
    try {
      const descriptor = retryIfBusySync(() => fs.openSync(path, flags, mode))
      keepBack()
      return descriptor
    } catch (error) {
      if (!isShortage(error) || spare.length === 0) throw error
      fs.closeSync(spare.pop()!)
    }
  }
}

function keepBack(): void {
  try {
    while (spare.length < SPARE && process.platform !== 'win32') spare.push(fs.openSync('/dev/null', 'r'))
  } catch {
    // The system has no more descriptors: the reserve stays smaller.
  }
}

/** True when the system lacks a resource for now. The disk is as good as before, and the same call may succeed later. */
export function isShortage(error: unknown): boolean {
  return ['EMFILE', 'ENFILE', 'ENOMEM'].includes((error as NodeJS.ErrnoException).code ?? '')
}

/** True when the disk is full, or the quota of its user. */
export function isFull(error: unknown): boolean {
  return ['ENOSPC', 'EDQUOT'].includes((error as NodeJS.ErrnoException).code ?? '')
}

/**
 * Connections that the system keeps until a server accepts them. It lowers this to its own limit (`net.core.somaxconn`).
 * With Node's 511, it drops the packets of a crowd: they come again after seconds, or the connection is reset.
 */
export const LISTEN_BACKLOG = 65_535

const CONNECTIONS_MAX = 10_000
const OPEN_FILES_MAX = 2_048

/** Returns how many connections each server of a process may take: one for HTTP, and one for Kafka's clients. Half of the descriptors are for files and all else. */
export function connectionsMax(): number {
  return Math.min(CONNECTIONS_MAX, Math.floor((descriptorsMax() ?? Number.POSITIVE_INFINITY) / 4))
}

/** Returns how many files of records may stay open. */
export function openFilesMax(): number {
  return Math.min(OPEN_FILES_MAX, Math.floor((descriptorsMax() ?? 1_024) / 4))
}

/** Number of descriptors that this process may have; null where the system does not tell. */
function descriptorsMax(): number | null {
  try {
    const limit = /^Max open files +(\d+)/m.exec(fs.readFileSync('/proc/self/limits', 'utf8'))
    return limit === null ? null : Number(limit[1])
  } catch {
    return null
  }
}

/** True when there is no such file or folder. */
export function isAbsent(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'ENOENT'
}
