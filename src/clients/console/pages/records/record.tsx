import { printable } from 'dmq-wire/base/printable'
import type { Content, Decoded, RecordLine } from 'dmq-wire/rest/record-schemas'
import type { VNode } from 'preact'
import { useEffect, useMemo, useState } from 'preact/hooks'
import { Copy, Facts, Problem, Time } from '../../parts/basics.tsx'
import { type Closable, Dialog, Opener, useWork } from '../../parts/dialog.tsx'
import { Table } from '../../parts/table.tsx'
import { href } from '../../state/route.ts'
import { bytesOf, contentToShow, type Reading, shown } from '../../text/content.ts'
import { count, size } from '../../text/numbers.ts'
import { download, readOne, whole } from './record-api.ts'
import { parseDeadLetter, RetryLetter } from './retry-letter.tsx'
import { SendAgain } from './write-record.tsx'

const SHOWN_BYTES = 1024 * 1024
/** A browser takes a second to lay out a megabyte. More than this is shown on request. */
const FIRST_CHARACTERS = 64 * 1024
const HEADERS_SHOWN = 200

/** Content in one line. Null, empty and binary content is told in words that no text can imitate. */
export function Brief({
  content,
  reading,
  ifNull = 'null',
  isWhole = false,
}: {
  readonly content: Content
  readonly reading: Reading
  readonly ifNull?: string
  /** With all its lines. */
  readonly isWhole?: boolean
}): VNode {
  const { kind, text, note } = shown(content, reading, isWhole)
  const length = isWhole ? FIRST_CHARACTERS : 300
  if (kind === 'null' || kind === 'empty') return <span class="tag">{kind === 'null' ? ifNull : kind}</span>
  return (
    <>
      {kind === 'binary' && <span class="tag">{note || 'binary'}</span>} <code>{text.slice(0, length)}</code>
      {text.length > length && <span class="tag">cut</span>}
    </>
  )
}

type Props = Closable & {
  readonly topic: string
  readonly place: string
  readonly reading: Reading
  readonly mayWrite: boolean
}

/** `place`: such as `3:17`, partition and offset. */
export function RecordDialog({ topic, place, reading, mayWrite, close }: Props): VNode {
  const [partition = 0, offset = 0] = place.split(':').map(Number)
  const [record, setRecord] = useState<RecordLine | null>(null)
  const work = useWork()
  useEffect(
    () => work.start(async () => setRecord(await readOne(topic, { partition, offset }, SHOWN_BYTES))),
    [],
  )
  const save = (part: 'key' | 'value') => (): void =>
    work.start(async () =>
      download(`${topic}-${partition}-${offset}.${part}`, bytesOf((await whole(topic, record!))[part]!)),
    )
  const headers = record?.headers.slice(0, HEADERS_SHOWN).map((header, i) => ({ ...header, i })) ?? []
  const letter = record && parseDeadLetter(record)
  const headerCount = record?.cut?.headers ?? record?.headers.length ?? 0
  return (
    <Dialog title={`${topic}-${partition} at offset ${offset}`} close={close} isWide>
      <Problem error={work.error} />
      {record?.unreadable !== undefined && (
        <p class="problem">The batch that begins here cannot be read: {printable(record.unreadable)}</p>
      )}
      {record !== null && record.unreadable === undefined && (
        <>
          <div class="title">
            <Facts
              of={{
                Time: <Time at={record.timestamp} ms />,
                Age: <Time at={record.timestamp} ago />,
                Headers: count(headerCount),
              }}
            />
            <div class="tools">
              <Copy text={location.href} label="Copy link" />
              {letter !== null && <RetryLetter letter={letter} />}
              {mayWrite && letter === null && (
                <Opener label="Send again">
                  {done => <SendAgain topic={topic} record={record} close={done} />}
                </Opener>
              )}
            </div>
          </div>
          <Part
            name="Key"
            content={record.key}
            decoded={record.decoded?.key}
            bytes={record.cut?.key}
            reading={reading}
            save={save('key')}
          />
          <Part
            name="Value"
            content={record.value}
            decoded={record.decoded?.value}
            bytes={record.cut?.value}
            reading={reading}
            save={save('value')}
          />
          {headers.length > 0 && (
            <Table
              label="Headers"
              rows={headers}
              keyOf={({ i }) => i}
              columns={[
                { title: 'Header', is: 'key', cell: ({ name }) => <code>{printable(name)}</code> },
                {
                  title: 'Value',
                  is: 'wrap lines',
                  cell: ({ value }) => <Brief content={value} reading={reading} isWhole />,
                },
              ]}
            />
          )}
          {headers.length < headerCount && (
            <p class="faint">An export has all {count(headerCount)} headers.</p>
          )}
        </>
      )}
    </Dialog>
  )
}

type PartProps = {
  readonly name: string
  readonly content: Content
  readonly decoded: Decoded | undefined
  readonly bytes: number | undefined
  readonly reading: Reading
  readonly save: () => void
}

/** `bytes`: of the whole, if the record is cut. */
function Part({ name, content, decoded, bytes, reading, save }: PartProps): VNode {
  const readable = contentToShow(content, decoded, reading)
  const { kind, text, note } = useMemo(() => shown(readable, reading, true), [readable, reading])
  const length = useMemo(() => (content === null ? 0 : bytesOf(content).length), [content])
  const [showsAll, setShowsAll] = useState(false)
  const isCut = (bytes ?? 0) > length
  return (
    <section aria-label={name}>
      <div class="title">
        <h3>
          {name} <span class="tag">{kind}</span>{' '}
          <span class="faint">{[length > 0 && size(bytes ?? length), note].filter(Boolean).join(' · ')}</span>
        </h3>
        {length > 0 && (
          <div class="tools">
            {!isCut && (
              <Copy
                text={typeof readable === 'string' ? readable : text}
                label={`Copy ${name.toLowerCase()}`}
              />
            )}
            <button type="button" onClick={save}>
              Download {name.toLowerCase()}
            </button>
          </div>
        )}
      </div>
      {decoded !== undefined && <SchemaNote decoded={decoded} />}
      {text !== '' && <pre>{showsAll ? text : text.slice(0, FIRST_CHARACTERS)}</pre>}
      {!showsAll && text.length > FIRST_CHARACTERS && (
        <button type="button" onClick={() => setShowsAll(true)}>
          Show {size(length)}
        </button>
      )}
      {isCut && <p class="faint">This is its beginning. The download has every byte.</p>}
    </section>
  )
}

function SchemaNote({ decoded }: { readonly decoded: Decoded }): VNode {
  if ('error' in decoded) return <p class="faint">Not decoded: {printable(decoded.error)}</p>
  const { subject, version, id } = decoded
  return (
    <p class="faint">
      Schema {id}:{' '}
      <a href={href(['schemas', subject], { version })}>
        {printable(subject)}, version {version}
      </a>
    </p>
  )
}
