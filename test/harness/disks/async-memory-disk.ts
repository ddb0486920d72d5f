import type { AsyncDisk, AsyncFile } from '../../../src/shared/io/async-disk.ts'
import { inOnePiece } from '../../../src/shared/io/async-disk.ts'
import type { DiskFile } from '../../../src/shared/io/disk.ts'
import type { MemoryDisk } from './memory-disk.ts'

/** A {@link MemoryDisk} that answers later, as a disk does that has a thread of its own. */
export function asyncDisk(disk: MemoryDisk): AsyncDisk {
  const later = async <T>(work: () => T): Promise<T> => {
    await null
    return work()
  }
  return {
    makeFolder: path => later(() => disk.makeFolder(path)),
    list: path => later(() => (disk.exists(path) ? disk.list(path) : [])),
    readFile: path => later(() => (disk.exists(path) ? disk.readFile(path) : null)),
    replaceFile: (path, bytes) => later(() => disk.replaceFile(path, bytes)),
    open: (path, mode) => later(() => fileOf(disk.open(path, mode === 'reading' ? 'existing' : mode))),
    rename: (from, to) => later(() => disk.rename(from, to)),
    remove: path => later(() => void (disk.exists(path) && disk.remove(path))),
    removeFolder: path => later(() => disk.removeFolder(path)),
    syncFolder: path => later(() => disk.syncFolder(path)),
  }
}

function fileOf(file: DiskFile): AsyncFile {
  return {
    size: async () => file.size,
    read: async (target, position) => file.read(target, position),
    write: (bytes, position) => file.write(inOnePiece(bytes), position),
    writeDurably: (bytes, position) => file.writeDurably(bytes, position),
    sync: () => file.sync(),
    close: async () => file.close(),
  }
}
