/** Smaller chunks are not worth the call. */
const FREED_BYTES_MIN = 16 * 1024

/**
 * Frees a chunk that a socket has delivered, and that was copied elsewhere. Nobody may use it afterwards. Does nothing for a part of a chunk.
 *
 * Node takes new memory for each chunk. Left to the garbage collector, every 64 MiB of them cost a collection of the whole heap.
 */
export function freeChunk(chunk: Buffer): void {
  const memory = chunk.buffer as ArrayBuffer
  if (chunk.length >= FREED_BYTES_MIN && chunk.length === memory.byteLength) memory.transfer(0)
}
