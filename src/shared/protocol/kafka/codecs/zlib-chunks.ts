import { promisify } from 'node:util'
import {
  constants,
  createGunzip,
  createZstdDecompress,
  gunzip,
  gzipSync,
  zstdCompressSync,
  zstdDecompress,
} from 'node:zlib'
import { fellBack } from '../../../base/fallbacks.ts'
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
  /** After a write: the space that is left in the output, and the input that is not read yet. */
  readonly _writeState: Uint32Array
  close(): void
}

export type ZlibCodec = {
  /** Returns an {@link Engine}, if Node still has that. */
  readonly create: () => unknown
  readonly flush: number
  readonly compress: (bytes: Buffer) => Buffer
  readonly decompress: (bytes: Buffer, options: object) => Promise<unknown>
}

export const GZIP: ZlibCodec = {
  create: createGunzip,
  flush: constants.Z_FINISH,
  compress: gzipSync,
  decompress: promisify(gunzip),
}
export const ZSTD: ZlibCodec = {
  create: createZstdDecompress,
  flush: constants.ZSTD_e_end,
  compress: zstdCompressSync,
  decompress: promisify(zstdDecompress),
}

const SAMPLE = Buffer.from('DMQ')
const CHUNK_BYTES = 256 * 1024
const WHOLE_BYTES_MAX = 256 * 1024 * 1024
let output: Buffer | undefined

function privateDecoder({ create, flush }: ZlibCodec): Decoder {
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
      for (let left = compressed.length; ;) {
        engine._handle.writeSync(flush, compressed, compressed.length - left, left, output, 0, CHUNK_BYTES)
        if (fault !== undefined) throw new Error(fault)
        const space = engine._writeState[0]!
        const unread = engine._writeState[1]!
        if (space === CHUNK_BYTES && unread === left && unread > 0)
          throw new Error(`${unread} bytes follow the compressed data`)
        left = unread
        yield output.subarray(0, CHUNK_BYTES - space)
        if (space > 0 && left === 0) break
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

/** Holds all records of a batch in memory, and works in another thread. */
function publicDecoder({ decompress }: ZlibCodec): Decoder {
  const options = { info: true, chunkSize: CHUNK_BYTES, maxOutputLength: WHOLE_BYTES_MAX }
  const whole = async (compressed: Buffer): Promise<Buffer> => {
    const parts: Buffer[] = []
    // A call stops behind a frame of zstd, and before what follows the last member of gzip.
    for (let at = 0, bytes = 0; at < compressed.length || parts.length === 0;) {
      const result = await decompress(compressed.subarray(at), options)
      const { buffer, engine } = result as { buffer: Buffer; engine: { bytesWritten: number } }
      bytes += buffer.length
      if (bytes > WHOLE_BYTES_MAX) throw new Error(`they come to more than ${WHOLE_BYTES_MAX} bytes`)
      if (engine.bytesWritten === 0)
        throw new Error(`${compressed.length - at} bytes follow the compressed data`)
      parts.push(buffer)
      at += engine.bytesWritten
    }
    return Buffer.concat(parts)
  }
  return function* (compressed) {
    yield () => whole(compressed)
  }
}

/** Twice, since an engine is used again. */
function works(decoder: Decoder, { compress }: ZlibCodec): boolean {
  const isRight = (): boolean => {
    const chunks = decoder(compress(SAMPLE))
      .take(3)
      .map(chunk => Buffer.from(chunk as Buffer))
    return Buffer.concat(chunks.toArray()).equals(SAMPLE)
  }
  try {
    return isRight() && isRight()
  } catch {
    return false
  }
}

/** No release of Node promises its engines. So the first batch tries one, and the public functions stand in if that fails. */
export function zlibDecoder(codec: ZlibCodec): Decoder {
  let chosen: Decoder | undefined
  return compressed => {
    if (chosen === undefined) {
      const fast = privateDecoder(codec)
      chosen = works(fast, codec) ? fast : publicDecoder(codec)
      if (chosen !== fast) fellBack('decompression in chunks')
    }
    return chosen(compressed)
  }
}

export const gzipChunks = zlibDecoder(GZIP)
export const zstdChunks = zlibDecoder(ZSTD)
