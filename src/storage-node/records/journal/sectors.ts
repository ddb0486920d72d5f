/**
 * A journal file is written over when its records are in segments. So every sector behind its header ends
 * with a *stamp* that has the sequence of the file. A reader takes a sector with the stamp of an older
 * sequence for one that was never written. To the code above, each journal file then looks as if it had been
 * full of zeros before use.
 *
 * ```
 *   0  504 bytes  of frames
 * 504  u32        sequence of the journal file
 * 508  u32        a check of that, so that a damaged stamp is not taken for an old one
 * ```
 */
export const SECTOR_BYTES = 512
export const PAYLOAD_BYTES = 504

/**
 * The frames of a journal file, without header and stamps. `sectorBytes`: how many of these bytes a sector
 * has.
 */
export type PartContent = {
  readonly bytes: Buffer
  readonly sectorBytes: number
  /** The last byte of the first sector that has no stamp: a write that failed may have ended inside it. */
  readonly unstamped?: number
}

function checkOf(sequence: number, salt: number): number {
  const mixed = Math.imul(sequence ^ salt ^ 0x5bd1_e995, 0x85eb_ca6b)
  return Math.imul(mixed ^ (mixed >>> 15), 0xc2b2_ae35) >>> 0
}

/** Spreads the payload at the front of `memory` over all its sectors, and stamps them. */
export function stampSectors(memory: Buffer, sequence: number, salt: number): void {
  const view = new DataView(memory.buffer, memory.byteOffset, memory.length)
  const check = checkOf(sequence, salt)
  for (let sector = memory.length / SECTOR_BYTES - 1; sector >= 0; sector--) {
    const at = sector * SECTOR_BYTES
    memory.copyWithin(at, sector * PAYLOAD_BYTES, (sector + 1) * PAYLOAD_BYTES)
    view.setUint32(at + PAYLOAD_BYTES, sequence, true)
    view.setUint32(at + PAYLOAD_BYTES + 4, check, true)
  }
}

/** Undoes {@link stampSectors}, in place. Sectors with the stamp of another journal file become zeros. */
export function withoutStamps(sectors: Buffer, sequence: number, salt: number): PartContent {
  const count = Math.floor(sectors.length / SECTOR_BYTES)
  let unstamped = Number.POSITIVE_INFINITY
  for (let sector = 0; sector < count; sector++) {
    const from = sector * SECTOR_BYTES
    const to = sector * PAYLOAD_BYTES
    const stamped = sectors.readUInt32LE(from + PAYLOAD_BYTES)
    const check = sectors.readUInt32LE(from + PAYLOAD_BYTES + 4)
    const isOld = stamped !== sequence && check === checkOf(stamped, salt)
    if (stamped === 0 && check === 0) unstamped = Math.min(unstamped, to + PAYLOAD_BYTES - 1)
    if (isOld) sectors.fill(0, to, to + PAYLOAD_BYTES)
    else sectors.copyWithin(to, from, from + PAYLOAD_BYTES)
  }
  return { bytes: sectors.subarray(0, count * PAYLOAD_BYTES), sectorBytes: PAYLOAD_BYTES, unstamped }
}

/** Returns where a byte of the content lies behind the header. */
export function positionOf({ sectorBytes }: Pick<PartContent, 'sectorBytes'>, at: number): number {
  return Math.floor(at / sectorBytes) * SECTOR_BYTES + (at % sectorBytes)
}
