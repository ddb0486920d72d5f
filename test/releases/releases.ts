import { readdirSync } from 'node:fs'
import { basename } from 'node:path'

/** The commits that were released. Each has a file with its names here. */
export const RELEASES = readdirSync(import.meta.dirname)
  .filter(name => name.endsWith('.txt'))
  .map(name => basename(name, '.txt'))
