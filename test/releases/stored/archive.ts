// The files of a release in this folder: its data as an archive, and beside it what the release itself has read from that data.

import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib'

export const ARCHIVE_BYTES_MAX = 2_000_000

/** How the nodes had ended when their folders were saved. */
export const ENDINGS = ['SIGKILL', 'SIGTERM'] as const
export type Ending = (typeof ENDINGS)[number]

export type Recorded = {
  /** The `metadata.version` in force. */
  readonly level: number
  /** In epoch milliseconds. */
  readonly savedAt: number
  readonly metadata: Readonly<Record<Ending, unknown>>
  /** By subject. */
  readonly contents: Readonly<Record<string, unknown>>
}

export const archiveOf = (release: string): string => join(import.meta.dirname, '..', `${release}.tar.zst`)
export const recordOf = (release: string): string => join(import.meta.dirname, '..', `${release}.json`)

export function save(release: string, folder: string, recorded: Recorded): void {
  const tar = execFileSync('tar', ['-c', '--numeric-owner', '-C', folder, '.'], { maxBuffer: 2 ** 30 })
  // The window is wide enough to find that the folders of the two endings are nearly equal.
  const params = { [constants.ZSTD_c_compressionLevel]: 19, [constants.ZSTD_c_windowLog]: 27 }
  writeFileSync(archiveOf(release), zstdCompressSync(tar, { params }))
  writeFileSync(recordOf(release), `${JSON.stringify(recorded, null, 2)}\n`)
}

export function recordedOf(release: string): Recorded {
  return JSON.parse(readFileSync(recordOf(release), 'utf8'))
}

/** Unpacks one folder of the archive, so that its content lies in `folder`. */
export function extract(release: string, name: string, folder: string): void {
  const input = zstdDecompressSync(readFileSync(archiveOf(release)))
  execFileSync('tar', ['-x', '--no-same-owner', '--strip-components=2', '-C', folder, `./${name}`], { input })
}
