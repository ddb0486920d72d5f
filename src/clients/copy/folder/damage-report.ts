// `--verify` reads everything, and a backup only a part. This file tells the backup where to look. It is not part of the
// manifest, because `--verify` takes no lock.
import { isExplained, messageOf } from 'dmq-wire/base/errors'
import { Later } from '../patience.ts'
import type { BackupStore } from './backup-store.ts'

const REPORT = 'damaged.txt'

export async function reportDamage(
  store: BackupStore,
  names: readonly string[],
  tell: (note: string) => void,
): Promise<void> {
  try {
    await store.replaceFile(REPORT, Buffer.from(names.map(name => `${name}\n`).join('')))
    tell('the next backup fixes the damaged files, if its source still has their records')
  } catch (error) {
    if (!(error instanceof Later || isExplained(error))) throw error
    tell(
      `${store.locate(REPORT)} cannot be written (${messageOf(error)}), so the next backup may miss the damage`,
    )
  }
}

/** Returns the names of the files that were reported. */
export async function reportedDamage(store: BackupStore): Promise<Set<string>> {
  return new Set((await store.readFile(REPORT))?.toString().split('\n').filter(Boolean))
}

export function removeDamageReport(store: BackupStore): Promise<void> {
  return store.remove(REPORT)
}
