import { sql } from 'kysely'
import { type Migration, Migrator } from 'kysely/migration'
import type { Flavour, Untyped } from './flavour.ts'
import { BROKERS, HISTORY, PARTITIONS, STATE, TOPICS } from './tables.ts'

/** Brings the tables of the mirror to what this release writes. */
export async function migrate(database: Untyped, flavour: Flavour): Promise<void> {
  const schema = await flavour.schema(database)
  const migrator = new Migrator({
    db: database,
    // Without this, the tables of any schema of the database would be taken for ours.
    ...(schema === null ? {} : { migrationTableSchema: schema }),
    provider: { getMigrations: async () => migrations(flavour) },
    migrationTableName: 'mirror_migrations',
    migrationLockTableName: 'mirror_migrations_lock',
  })
  const { error } = await migrator.migrateToLatest()
  if (error !== undefined) throw error
}

function migrations(flavour: Flavour): Record<string, Migration> {
  return {
    '0001-tables': { up: database => createTables(database, flavour) },
  }
}

/** Makes the tables as they are now. So a later migration may find its change made already. */
async function createTables(database: Untyped, { types }: Flavour): Promise<void> {
  for (const { name, columns, key, nullable = [] } of [STATE, BROKERS, TOPICS, PARTITIONS, HISTORY]) {
    let create = database.schema.createTable(name).addPrimaryKeyConstraint(`${name}_key`, key as never)
    for (const [column, type] of Object.entries(columns))
      create = create.addColumn(column, sql.raw(types[type]), each =>
        nullable.includes(column) ? each : each.notNull(),
      )
    await create.execute()
  }
  await database.schema.createIndex('history_time').on('history').column('time').execute()
}
