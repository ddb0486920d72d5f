import { commandLine } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import type { SchemaVersion } from '../../../../shared/protocol/rest/registry-schemas.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { useRead } from '../../api/use-read.ts'
import { Command, Empty, Problem, Title } from '../../parts/basics.tsx'
import { type Column, PAGE_ROWS, Pager, Table, useSkip } from '../../parts/table.tsx'
import { adjust, href, useQuery } from '../../state/route.ts'

export const FORMATS = { AVRO: 'Avro', JSON: 'JSON Schema', PROTOBUF: 'Protobuf' }

const COLUMNS: readonly Column<SchemaVersion>[] = [
  {
    title: 'Subject',
    is: 'long',
    cell: ({ subject }) => (
      <a data-row href={href(['schemas', subject])}>
        {printable(subject)}
      </a>
    ),
  },
  { title: 'Format', cell: ({ schemaType }) => FORMATS[schemaType] },
  { title: 'Latest version', is: 'number', cell: ({ version }) => version },
  { title: 'Id', is: 'number wide', cell: ({ id }) => id },
]

export function SubjectsPage(): VNode {
  const { prefix: subjectPrefix = '' } = useQuery()
  const page = { subjectPrefix, latestOnly: 'true', offset: useSkip(), limit: PAGE_ROWS }
  const names = useRead(requestOf(routes.relayedListSubjects, { query: { subjectPrefix } }))
  const latest = useRead(requestOf(routes.relayedListSchemas, { query: page }))
  return (
    <>
      <Title name="Schemas">
        <input
          type="search"
          aria-label="Subject begins with"
          placeholder="Subject begins with"
          value={subjectPrefix}
          onInput={event => adjust({ prefix: event.currentTarget.value, skip: null })}
        />
      </Title>
      <Problem error={names.error ?? latest.error} />
      {names.data?.length === 0 && (
        <Empty>
          <p>
            {subjectPrefix === ''
              ? 'No schema is registered. Serializers do that by themselves, or:'
              : 'No subject has this prefix.'}
          </p>
          {subjectPrefix === '' && (
            <Command line={commandLine('schema register', ['orders-value', 'order.avsc'])} />
          )}
        </Empty>
      )}
      {latest.data !== null && latest.data.length > 0 && (
        <Table label="Subjects" columns={COLUMNS} rows={latest.data} keyOf={({ subject }) => subject} />
      )}
      <Pager total={names.data?.length ?? 0} />
    </>
  )
}
