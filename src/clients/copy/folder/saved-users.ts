import { crc32 } from 'node:zlib'
import { FatalError } from 'dmq-wire/base/errors'
import type { UserBackup } from '../../../shared/protocol/rest/user-backup-schemas.ts'
import type { BackupStore } from './backup-store.ts'
import { fieldsIn } from './manifest.ts'

const NAME = 'users.json'
const FORMAT = 1

/** `savedAt`: epoch milliseconds. */
export type SavedUsers = UserBackup & { readonly savedAt: number }

export function writeUsers(store: BackupStore, users: SavedUsers): Promise<void> {
  const text = JSON.stringify({ format: FORMAT, checksum: crc32(JSON.stringify(users)), ...users })
  return store.replaceFile(NAME, Buffer.from(`${text}\n`))
}

/** A cluster that was set up after a loss must not replace the only copy of the lost one's users. Throws {@link FatalError}. */
export async function refuseOtherCluster(store: BackupStore, { clusterId }: UserBackup): Promise<void> {
  const bytes = await store.readFile(NAME)
  const saved = bytes === null ? undefined : fieldsIn(bytes).clusterId
  if (typeof saved === 'string' && saved !== clusterId)
    throw new FatalError(
      `${store.locate(NAME)} has the users of cluster ${saved}, and --users-from names cluster ${clusterId}. Back that one up to another place`,
    )
}

/** Null: the backup has no users. Throws {@link FatalError}. */
export async function readUsers(store: BackupStore): Promise<SavedUsers | null> {
  const bytes = await store.readFile(NAME)
  if (bytes === null) return null
  const { format, checksum, ...users } = fieldsIn(bytes)
  if (typeof format === 'number' && format > FORMAT)
    throw new FatalError(
      `${store.locate(NAME)} has format ${format}, and this release reads up to ${FORMAT}. Use a later one`,
    )
  if (format === FORMAT && checksum === crc32(JSON.stringify(users))) return users as SavedUsers
  throw new FatalError(
    `${store.locate(NAME)} is damaged, or was edited. The next backup with --users-from writes it again`,
  )
}
