import { join } from 'node:path'
import type { GroupLosses } from '../../metadata-node/insight/figures/group-losses.ts'
import type { Disk } from '../../shared/io/disk.ts'

const FILE = 'group-standings.json'

/**
 * Gives a metadata node back what it knew before its restart of groups that stand before markers or aborted records. Returns a function that
 * saves it after a round. A file that cannot be read or written costs no more than a false alert.
 */
export function keepStandings(disk: Disk, folder: string, losses: GroupLosses): () => void {
  const path = join(folder, FILE)
  let saved = '[]'
  try {
    if (disk.exists(path)) saved = disk.readFile(path).toString()
    losses.remember(JSON.parse(saved))
  } catch {
    // The next round writes it again.
  }
  return () => {
    const text = JSON.stringify(losses.readUpTo)
    try {
      if (text !== saved) disk.replaceFile(path, Buffer.from(text))
      saved = text
    } catch {
      // The next round tries again.
    }
  }
}
