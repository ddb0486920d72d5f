import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { FatalError } from 'dmq-wire/base/errors'
import { withHome } from 'dmq-wire/io/text-file'
import { rowCodec } from '../../metadata-node/consensus/entry-codec.ts'
import type { Log } from '../../metadata-node/raft-log/raft-log.ts'
import { SqlLog } from '../../metadata-node/raft-log/sql/sql-log.ts'
import { nodeClock } from '../../shared/io/node-clock.ts'

/**
 * Returns a function that opens the log in a database; null: the log is in segments. `store`: the option `log.store`. A path in it begins at the data
 * directory. The driver of a database is loaded only when it is used.
 */
export function logStore(store: string, folder: string, nodeUuid: string): (() => Promise<Log>) | null {
  if (store === 'segments') return null

  const [scheme = '', ...rest] = store.replace(/^jdbc:/, '').split(':')
  const open = { codec: rowCodec, time: nodeClock.epoch }
  switch (scheme) {
    case 'sqlite':
      return async () => {
        const { SqliteTable } = await import('../../metadata-node/raft-log/sql/sqlite-table.ts')
        return SqlLog.open({
          ...open,
          table: new SqliteTable(resolve(folder, inFolder(folder, rest.join(':'))), nodeUuid),
        })
      }
    case 'postgres':
    case 'postgresql':
      return async () => {
        const { PostgresTable } = await import('../../metadata-node/raft-log/sql/postgres-table.ts')
        return SqlLog.open({ ...open, table: await PostgresTable.open(store, nodeUuid) })
      }
    default:
      throw new FatalError(
        // Only the scheme is shown: the rest may hold a password.
        `log.store is "segments", "sqlite:PATH" or "postgres://…"; ${/^\w{1,12}$/.test(scheme) ? `something that begins with ${JSON.stringify(scheme)}` : 'something else'} was given`,
      )
  }
}

/** An earlier release took `~` for a folder in the data directory. A log that is there stays there. */
function inFolder(folder: string, path: string): string {
  return existsSync(resolve(folder, path)) ? path : withHome(path)
}
