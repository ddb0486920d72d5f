import { constants, createGunzip, createZstdDecompress } from 'node:zlib'
import type { Decoder } from './chunks.ts'

/**
 * The native half of one of Node's zlib streams. The public functions make a new context and new output buffers for each
 * call, which costs four times what decompressing 16 KB of zstd does, and they cannot stop part-way.
 */
type Engine = {
  readonly _handle: {
    onerror: (message: string) => void
    reset(): void
    writeSync(
      flush: number,
      input: Buffer,
      inputAt: number,
      inputBytes: number,
      output: Buffer,
      outputAt: number,
      outputBytes: number,
    ): void
  }
  /** After a write: the room that is left in the output, and the input that is not read yet. */
  readonly _writeState: Uint32Array
  close(): void
}

const CHUNK_BYTES = 256 * 1024
let output: Buffer | undefined

function decoderOf(create: () => unknown, flush: number): Decoder {
  let idle: Engine | undefined
  return function* (compressed) {
    const engine = idle ?? (create() as Engine)
    idle = undefined
    output ??= Buffer.allocUnsafeSlow(CHUNK_BYTES)
    let fault: string | undefined
    engine._handle.onerror = message => {
      fault = message
    }
    let isReusable = false
    try {
      for (let left = compressed.length; ; ) {
        engine._handle.writeSync(flush, compressed, compressed.length - left, left, output, 0, CHUNK_BYTES)
        if (fault !== undefined) throw new Error(fault)
        const room = engine._writeState[0]!
        const unread = engine._writeState[1]!
        if (room === CHUNK_BYTES && unread === left && unread > 0)
          throw new Error(`${unread} bytes follow the compressed data`)
        left = unread
        yield output.subarray(0, CHUNK_BYTES - room)
        if (room > 0 && left === 0) break
      }
      isReusable = idle === undefined
    } finally {
      if (isReusable) {
        engine._handle.reset()
        idle = engine
      } else engine.close()
    }
  }
}

export const gzipChunks = decoderOf(createGunzip, constants.Z_FINISH)
export const zstdChunks = decoderOf(createZstdDecompress, constants.ZSTD_e_end)
