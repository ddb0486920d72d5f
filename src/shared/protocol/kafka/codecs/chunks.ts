/**
 * A part of a batch's decompressed records. A buffer is valid only until any decoder runs again, since decoders share memory.
 * A function is work for another thread: the reader calls it, and waits for the bytes before it asks for the next chunk.
 */
export type Chunk = Buffer | (() => Promise<Buffer>)

/** Decompresses step by step, so that memory does not grow with the output. Throws where the input is corrupt. */
export type Decoder = (compressed: Buffer) => Generator<Chunk, void>
