import { commandLine, filledIn } from 'dmq-wire/base/command-line'
import type { RecordLine } from 'dmq-wire/rest/record-schemas'
import type { VNode } from 'preact'
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { positionText } from '../../../../shared/base/position-text.ts'
import type { TopicFigures } from '../../../../shared/protocol/rest/figure-schemas.ts'
import { undecodedText } from '../../../../shared/protocol/rest/texts/undecoded-text.ts'
import { Command, Empty, Mark, Problem, sentence, Time } from '../../parts/basics.tsx'
import { useWork } from '../../parts/dialog.tsx'
import { Choice } from '../../parts/fields.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { hrefWith, leave, useQuery } from '../../state/route.ts'
import { isHeld, setting } from '../../state/settings.ts'
import { useStore } from '../../state/store.ts'
import { contentToShow, READINGS, type Reading } from '../../text/content.ts'
import { csv, jsonLines } from '../../text/export.ts'
import { count, size, some } from '../../text/numbers.ts'
import { Brief, RecordDialog } from './record.tsx'
import { download, whole } from './record-api.ts'
import { SearchForm } from './search-form.tsx'
import { FOLLOWED_MAX, type Found, useSearch, type Wanted } from './use-search.ts'

export function Records({
  figures,
  mayWrite,
}: {
  readonly figures: TopicFigures
  readonly mayWrite: boolean
}): VNode {
  const { name: topic } = figures
  const { from = '', partition = '', filter = '', where = '', live, record } = useQuery()
  const wanted = { from, partition, filter, where, isLive: live !== undefined }
  const [round, setRound] = useState(0)
  const again = (): void => setRound(round + 1)
  const found = useSearch(topic, wanted, round, `${figures.partitions} ${figures.leaderless}`)
  const choice = useMemo(() => setting(`reading.${topic}`, READINGS), [topic])
  const reading = useStore(choice)

  // A live list stands still while somebody is about to open a row.
  const [isPointedAt, setPointedAt] = useState(false)
  const isStill = (useStore(isHeld) || isPointedAt || record !== undefined) && wanted.isLive
  const rows = useRef(found.records)
  if (!isStill || rows.current.length === 0) rows.current = found.records

  const lastAt = useMemo(() => figures.lastRecordAt, [round, JSON.stringify(wanted)])
  const hasNewer =
    !wanted.isLive &&
    from === '' &&
    (figures.lastRecordAt ?? 0) > Math.max(lastAt ?? 0, found.records[0]?.timestamp ?? 0)
  const isAll = filter + where + from + partition === ''
  const unstable = found.progress?.unstable ?? 0
  const isWhole =
    found.progress?.state === 'end' && figures.leaderless + unstable === 0 && found.undecoded === undefined
  useEffect(() => void (hasNewer && isAll && found.records.length === 0 && again()), [hasNewer])

  const table = useMemo(
    () => (
      <Table label="Records" columns={columnsOf(reading)} rows={rows.current} keyOf={positionText} opens />
    ),
    [rows.current, reading],
  )
  return (
    <>
      <SearchForm key={JSON.stringify({ ...wanted, isLive: 0 })} wanted={wanted} onSearch={again} />
      <Problem error={found.error} />
      {figures.leaderless > 0 && found.error === null && (
        <p class="notice">This leaves out {some(figures.leaderless, 'partition')} without a leader.</p>
      )}
      {found.undecoded !== undefined && <p class="notice">{sentence(undecodedText(found.undecoded))}</p>}
      {Boolean(found.deleted) && (
        <p class="notice">Up to {some(found.deleted!, 'record')} were deleted before they could be shown.</p>
      )}
      {found.gapAt !== undefined && (
        <p class="notice">
          Records from before <Time at={found.gapAt} /> may be missing: it had to begin again at the newest.
        </p>
      )}
      {unstable > 0 && (
        <p class="notice">
          This leaves out up to {some(unstable, 'record')} in or behind an open transaction.{' '}
          <code>dmq transaction list</code> shows it.
        </p>
      )}
      <div class="title">
        <p class="progress">
          <Progress found={found} wanted={wanted} isStill={isStill} isWhole={isWhole} />
          {hasNewer && (
            <button type="button" onClick={again}>
              Show newer records
            </button>
          )}
        </p>
        {rows.current.length > 0 && (
          <div class="tools inline">
            <Choice
              label="Read as"
              value={reading}
              set={value => choice.set(value as Reading)}
              choices={READINGS}
            />
            <Export figures={figures} records={rows.current} />
          </div>
        )}
      </div>
      {rows.current.length > 0 && (
        <div
          class="records"
          onPointerMove={({ pointerType }) => setPointedAt(pointerType === 'mouse')}
          onPointerLeave={() => setPointedAt(false)}
        >
          {table}
        </div>
      )}
      {isAll && isWhole && found.records.length === 0 ? (
        <Empty>
          <p>This topic has no records.</p>
          {mayWrite && <Command line={commandLine('produce', [topic], { '--value': 'hello' })} />}
        </Empty>
      ) : (
        <div class="tools foot">
          {!found.isBusy && !wanted.isLive && found.error === null && found.progress?.state !== 'end' && (
            <button type="button" onClick={found.goOn}>
              {found.progress?.state === 'limit' ? 'Show more' : 'Search on'}
            </button>
          )}
          <Command
            line={commandOf(
              topic,
              wanted,
              found.records.some(({ decoded }) => decoded !== undefined),
            )}
          />
        </div>
      )}
      {record !== undefined && /^\d+:\d+$/.test(record) && (
        <RecordDialog
          key={record}
          {...{ topic, reading, mayWrite }}
          place={record}
          close={() => leave({ record: null })}
        />
      )}
    </>
  )
}

function columnsOf(reading: Reading): Column<RecordLine>[] {
  const open = ({ partition, offset, timestamp }: RecordLine): VNode => (
    <a data-row href={hrefWith({ record: positionText({ partition, offset }) })}>
      <Time at={timestamp} ms />
    </a>
  )
  const value = (one: RecordLine): VNode =>
    one.unreadable !== undefined ? (
      <Mark look="BROKEN">this batch cannot be read</Mark>
    ) : (
      <>
        {one.cut !== undefined && <span class="tag">{size(one.cut.value)}</span>}{' '}
        <Brief
          content={contentToShow(one.value, one.decoded?.value, reading)}
          reading={reading}
          ifNull="null (tombstone)"
        />
      </>
    )
  return [
    { title: 'Time', cell: open },
    { title: 'Partition', is: 'number wide', cell: ({ partition }) => partition },
    { title: 'Offset', is: 'number wide', cell: ({ offset }) => offset },
    {
      title: 'Key',
      is: 'key',
      cell: ({ key, decoded }) => (
        <Brief content={contentToShow(key, decoded?.key, reading)} reading={reading} />
      ),
    },
    { title: 'Value', is: 'long', cell: value },
    {
      title: 'Headers',
      is: 'number wide',
      cell: ({ headers, cut }) => (cut?.headers ?? headers.length) || '',
    },
  ]
}

function Progress({
  found,
  wanted,
  isStill,
  isWhole,
}: {
  readonly found: Found
  readonly wanted: Wanted
  readonly isStill: boolean
  readonly isWhole: boolean
}): VNode {
  const { records, read, progress, isBusy, error } = found
  if (error !== null) return <span />
  if (wanted.isLive) {
    const sample =
      found.leftOut > 0 ? `; this is a sample, and leaves out ${some(found.leftOut, 'record')}` : ''
    const cut = records.length === FOLLOWED_MAX ? `; the newest ${FOLLOWED_MAX} are shown` : ''
    return <span>{`${isStill ? 'Held' : 'Following'}${sample}${cut}`}</span>
  }
  const isFiltered = wanted.filter + wanted.where !== ''
  const told = isFiltered
    ? `${count(records.length)} found in ${count(read)} searched`
    : some(records.length, 'record')
  return (
    <span>
      {isBusy && records.length + read === 0 ? 'Reading…' : told}
      {isFiltered && progress?.backTo !== undefined && (
        <>
          , back to <Time at={progress.backTo} />
        </>
      )}
      {isWhole && !isBusy && ', and that is all'}
    </span>
  )
}

function Export({
  figures: { name: topic, partitions },
  records,
}: {
  readonly figures: TopicFigures
  readonly records: readonly RecordLine[]
}): VNode {
  const work = useWork()
  const save = (ending: string, textOf: typeof csv) => (): void =>
    work.start(async () => {
      const all: RecordLine[] = []
      for (const record of records) if (record.unreadable === undefined) all.push(await whole(topic, record))
      download(`${topic}.${ending}`, textOf(all))
    })
  return (
    <>
      <button type="button" disabled={work.isBusy} onClick={save('jsonl', all => jsonLines(all, partitions))}>
        Export JSON
      </button>
      <button type="button" disabled={work.isBusy} onClick={save('csv', csv)}>
        Export CSV
      </button>
      <Problem error={work.error} />
    </>
  )
}

function commandOf(
  topic: string,
  { from, partition, filter, where, isLive }: Wanted,
  decodes: boolean,
): string {
  const place = isLive
    ? { '--follow': true }
    : { '--newest-first': from === '', '--from': from, '--limit': 50 }
  return commandLine(
    'consume',
    [topic],
    filledIn({
      ...place,
      '--partition': partition,
      '--contains': filter,
      '--where': where,
      '--decode': decodes,
    }),
  )
}
