import { readdirSync } from 'node:fs'
import { basename } from 'node:path'
import { recordedOf } from './stored/archive.ts'

/** The commits that were released, the oldest first. Each has an archive of its data here, and what it read from that. */
export const RELEASES = readdirSync(import.meta.dirname)
  .filter(name => name.endsWith('.json'))
  .map(name => basename(name, '.json'))
  .sort((a, b) => recordedOf(a).level - recordedOf(b).level)

export const LAST_RELEASE = RELEASES.at(-1)!
