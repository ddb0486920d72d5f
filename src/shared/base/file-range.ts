/** Bytes of an open file, which the system can send to a socket without a copy in this process. */
export class FileRange {
  readonly descriptor: number
  readonly position: number
  readonly length: number

  constructor(descriptor: number, position: number, length: number) {
    this.descriptor = descriptor
    this.position = position
    this.length = length
  }
}

/** A part of a message. */
export type Piece = Buffer | FileRange
