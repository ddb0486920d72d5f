import { cFunction } from './libc.ts'

const RWF_NOWAIT = 8

type Piece = { readonly base: Buffer; readonly length: number }
type Preadv2 = (descriptor: number, piece: Piece, pieces: 1, position: number, flags: number) => number

let preadv2: Preadv2 | null | undefined

/**
 * Fills `target` if the system has all those bytes in its cache, and never waits for the disk. That takes a fifth of the time that it takes
 * only to wake a thread of Node's pool. False: they must be read as usual, which also tells of any error.
 */
export function readIfCached(descriptor: number, target: Buffer, position: number): boolean {
  if (preadv2 === undefined)
    preadv2 = cFunction('long preadv2(int, const iovec *, int, long, int)', {
      iovec: { base: 'void *', length: 'size_t' },
    }) as Preadv2 | null
  const { length } = target
  return preadv2?.(descriptor, { base: target, length }, 1, position, RWF_NOWAIT) === length
}
