/**
 * The disk, for code that must not block the event loop: a disk that hangs blocks only a thread of its own. Every method rejects
 * with the operating system's error.
 */
export interface AsyncDisk {
  /** Creates the folder and its parents, durably. */
  makeFolder(path: string): Promise<void>
  /** Names in a folder, sorted; none where there is no such folder. */
  list(path: string): Promise<string[]>
  /** Null: there is no such file. */
  readFile(path: string): Promise<Buffer | null>
  /** Atomic and durable when it resolves. */
  replaceFile(path: string, bytes: Uint8Array): Promise<void>
  /** Opens for reading and writing, or for `reading` alone. `create` makes an empty file, whatever was there. */
  open(path: string, mode: 'create' | 'existing' | 'reading'): Promise<AsyncFile>
  /** Atomic; durable only after {@link syncFolder}. */
  rename(from: string, to: string): Promise<void>
  /** Removes a file. Does nothing if there is none. */
  remove(path: string): Promise<void>
  /** Removes an empty folder. Does nothing if there is none. */
  removeFolder(path: string): Promise<void>
  syncFolder(path: string): Promise<void>
}

export interface AsyncFile {
  /** Left out: it is no file of the system. */
  readonly descriptor?: number
  size(): Promise<number>
  /** Bytes read; fewer than asked only at the end of the file. */
  read(target: Buffer, position: number): Promise<number>
  /** Returns whether it could fill `target` at once. Left out where the platform cannot tell. */
  readIfCached?(target: Buffer, position: number): boolean
  /** Not durable before the next {@link sync}. Several buffers are written one behind the other. */
  write(bytes: Buffer | readonly Buffer[], position: number): Promise<void>
  /** These bytes, and maybe no others, are on the device when the promise resolves. They must not change before that. */
  writeDurably(bytes: Buffer, position: number): Promise<void>
  /**
   * The same for whole blocks from {@link blockMemory}, past the system's cache: that halves the time of a write.
   * Left out where the platform cannot do it.
   */
  writeBlocks?(bytes: Buffer, position: number): Promise<void>
  /** Only for files of the system. No promise about what is stored may rest on it. */
  truncate?(bytes: number): Promise<void>
  sync(): Promise<void>
  close(): Promise<void>
}

/** The unit of {@link AsyncFile.writeBlocks}. */
export const BLOCK_BYTES = 4_096
const WASM_PAGE_BYTES = 64 * 1024

declare const WebAssembly: {
  readonly Memory: new (size: { initial: number; maximum: number }) => { buffer: ArrayBuffer }
}

/** Returns memory that begins at a page. Only WebAssembly gives such memory; without it, blocks go through the cache. */
export function blockMemory(bytes: number): Buffer {
  const pages = Math.ceil(bytes / WASM_PAGE_BYTES)
  try {
    return Buffer.from(new WebAssembly.Memory({ initial: pages, maximum: pages }).buffer)
  } catch {
    return Buffer.allocUnsafeSlow(bytes)
  }
}

/** Returns what {@link AsyncFile.write} was given, in one buffer. */
export function inOnePiece(bytes: Buffer | readonly Buffer[]): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.concat(bytes)
}
