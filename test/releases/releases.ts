import { readdirSync } from 'node:fs'
import { basename } from 'node:path'
import { recordedOf } from './stored/archive.ts'

/** The commits that were released, the oldest first. Each has files with its names and its data here. */
export const RELEASES = readdirSync(import.meta.dirname)
  .filter(name => name.endsWith('.txt'))
  .map(name => basename(name, '.txt'))
  .sort((a, b) => recordedOf(a).level - recordedOf(b).level)

export const LAST_RELEASE = RELEASES.at(-1)!
