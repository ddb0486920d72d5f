// The files in `lists/`. Each is kept twice, like the manifest: one bad byte must not cost all the logs that it lists.

import { crc32 } from 'node:zlib'
import { type BackupStore, Unreadable } from './backup-store.ts'
import { checkedBytes, fieldsIn, type LogFile } from './manifest.ts'

const FORMAT = 1

/** A closed log file in a list. */
export type Entry = readonly [
  base: number,
  madeAt: number,
  bytes: number,
  oldest: number | null,
  newest: number | null,
  isDamaged?: true | null,
  checksums?: LogFile['checksums'],
]

export function entryOf({ base, madeAt, bytes, oldest, newest, isDamaged, checksums }: LogFile): Entry {
  if (checksums) return [base, madeAt, bytes, oldest, newest, isDamaged ?? null, checksums]
  return isDamaged ? [base, madeAt, bytes, oldest, newest, true] : [base, madeAt, bytes, oldest, newest]
}

export function fileOf([base, madeAt, bytes, oldest, newest, isDamaged, checksums]: Entry): LogFile {
  return {
    base,
    madeAt,
    bytes,
    oldest,
    newest,
    ...(isDamaged && { isDamaged }),
    ...(checksums && { checksums }),
  }
}

export function namesOf(list: string): [string, string] {
  return [`lists/${list}.json`, `lists/${list}.json.spare`]
}

/** `number` tells it from an earlier or later list of that name. */
export async function writeList(
  store: BackupStore,
  list: string,
  content: { readonly number: number },
): Promise<void> {
  const bytes = checkedBytes(FORMAT, content)
  for (const name of namesOf(list)) await store.replaceFile(name, bytes)
}

/** `isSpare`: the first of the two is damaged. Throws {@link Unreadable} if both are. */
export async function readList<Content>(
  store: BackupStore,
  list: string,
  number: number,
): Promise<{ readonly content: Content; readonly isSpare: boolean }> {
  const names = namesOf(list)
  for (const name of names) {
    const { format, checksum, ...content } = fieldsIn((await store.readFile(name)) ?? Buffer.alloc(0))
    if (format === FORMAT && checksum === crc32(JSON.stringify(content)) && content.number === number)
      return { content: content as Content, isSpare: name !== names[0] }
  }
  throw new Unreadable(
    `${store.locate(names[0])} and its spare are missing, damaged, or not those of this copy.json. Take them from the same copy of the backup as that`,
  )
}
