import { join } from 'node:path'
import { FatalError, messageOf } from 'dmq-wire/base/errors'
import type { Disk } from './disk.ts'
import { KernelLock } from './kernel-lock.ts'
import { isCertainlyRunning, nameOfProcess, type ProcessName } from './running-process.ts'

/**
 * Keeps a second process out of a data directory.
 *
 * | file | what it is |
 * |---|---|
 * | `lock.held` | Empty. The process that has the folder holds a lock of the operating system on it ({@link KernelLock}), which ends with it. |
 * | `lock` | Names that process, for people, and in case somebody deletes `lock.held`. After a crash the pid in it may be anybody's. |
 */
export class LockFile {
  readonly #disk: Disk
  readonly #path: string
  readonly #held: KernelLock

  /** Throws {@link FatalError} where another process has the folder. */
  static acquire(disk: Disk, folder: string): LockFile {
    disk.makeFolder(folder)
    const path = join(folder, 'lock')
    const held = take(`${path}.held`)
    const holder = holderIn(disk, path)
    if (held === null) throw inUse(path, holder)
    // Somebody has deleted `lock.held`, so this is the lock of another file.
    if (holder !== null && holder.pid !== process.pid && isCertainlyRunning(holder)) {
      held.release()
      throw inUse(path, holder)
    }
    disk.replaceFile(path, Buffer.from(JSON.stringify(nameOfProcess(process.pid))))
    return new LockFile(disk, path, held)
  }

  private constructor(disk: Disk, path: string, held: KernelLock) {
    this.#disk = disk
    this.#path = path
    this.#held = held
  }

  release(): void {
    this.#disk.remove(this.#path)
    this.#held.release()
  }
}

function take(path: string): KernelLock | null {
  try {
    return KernelLock.take(path)
  } catch (error) {
    throw new FatalError(
      `${path}: cannot be locked (${messageOf(error)}). A data directory needs a file system that this user may write to, and that keeps file locks.`,
    )
  }
}

function inUse(path: string, holder: ProcessName | null): FatalError {
  const where = holder?.host === undefined ? '' : ` on host ${holder.host}`
  const who = holder === null ? 'another process' : `process ${holder.pid}${where}`
  return new FatalError(
    `${path}: the folder is in use by ${who}. Stop that process, or give this one its own data directory.`,
  )
}

/** The process that the file names; null: there is no file, or it is not readable. The file may go away meanwhile. */
function holderIn(disk: Disk, path: string): ProcessName | null {
  try {
    const holder = JSON.parse(disk.readFile(path).toString()) as ProcessName | null
    return typeof holder?.pid === 'number' && holder.pid > 0 ? holder : null
  } catch {
    return null
  }
}
