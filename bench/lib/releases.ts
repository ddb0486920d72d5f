import { existsSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { installIn, unpack } from '../../harness/old-release.ts'

/** Returns the path of the `dmq` of a folder or of a commit. A commit is installed until this process ends. */
export function releaseOf(version: string): string {
  const installed = resolve(version, 'bin', 'dmq.mjs')
  if (existsSync(installed)) return installed
  const folder = unpack(version)
  if (folder === null)
    throw new Error(
      `--beside names ${version}; expected a commit of this clone, a folder with DMQ, or a peer that --help names`,
    )
  process.once('exit', () => rmSync(folder, { recursive: true }))
  installIn(folder)
  return join(folder, 'bin', 'dmq.mjs')
}
