import { type Kysely, type RawBuilder, sql } from 'kysely'
import { portableJson } from './portable-json.ts'
import type { Row } from './rows.ts'
import type { ColumnType, Table } from './tables.ts'

/** Kysely's type for a database whose tables the types do not know. */
// biome-ignore lint/suspicious/noExplicitAny: Kysely names the type so
export type Untyped = Kysely<any>

/** Differences between SQLite and PostgreSQL that the query builder does not cover. */
export type Flavour = {
  readonly types: Readonly<Record<ColumnType, string>>
  /** Returns a SELECT of these rows. They travel as one JSON text: one parameter and one plan, however many rows there are. */
  readonly rows: (table: Table, rows: readonly Row[]) => RawBuilder<unknown>
  /** Returns a SELECT of one column with these values. */
  readonly values: (type: 'integer' | 'text', values: readonly unknown[]) => RawBuilder<unknown>
  /** Returns the schema that new tables go to. Null: there is one place only. */
  readonly schema: (database: Untyped) => Promise<string | null>
  /** True if a SELECT can lock its rows. Otherwise the transaction has the database to itself. */
  readonly locksRows: boolean
}

export const SQLITE: Flavour = {
  schema: async () => null,
  types: { integer: 'integer', bigint: 'integer', text: 'text', integers: 'text', json: 'text' },
  rows({ columns }, rows) {
    const names = Object.keys(columns)
    const fields = names.map((_, i) => sql`value ->> ${sql.lit(i)}`)
    const json = portableJson(rows.map(row => names.map(name => row[name])))
    return sql`select ${sql.join(fields)} from json_each(${json}) where true`
  },
  values: (_type, values) => sql`select value from json_each(${portableJson(values)})`,
  locksRows: false,
}

export const POSTGRES: Flavour = {
  schema: currentSchema,
  types: { integer: 'integer', bigint: 'bigint', text: 'text', integers: 'integer[]', json: 'jsonb' },
  rows({ columns }, rows) {
    const fields = Object.entries(columns).map(
      ([name, type]) => sql`${sql.ref(name)} ${sql.raw(POSTGRES.types[type])}`,
    )
    const names = Object.keys(columns).map(name => sql.ref(name))
    // Passed as text: if it were declared as JSON, the driver would encode it once more.
    const json = sql`${portableJson(rows)}::text::json`
    return sql`select ${sql.join(names)} from json_to_recordset(${json}) as given (${sql.join(fields)})`
  },
  values: (type, values) =>
    sql`select value::${sql.raw(type)} from json_array_elements_text(${portableJson(values)}::text::json)`,
  locksRows: true,
}

async function currentSchema(database: Untyped): Promise<string> {
  const { rows } = await sql<{ schema: string | null }>`select current_schema() as schema`.execute(database)
  const schema = rows[0]?.schema ?? null
  if (schema === null) throw new Error('there is no such schema: make the one that search_path names')
  return schema
}
