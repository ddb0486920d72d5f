import { commandLine } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import { shellWord } from 'dmq-wire/base/shell-word'
import type { NewRecordLine, RecordLine } from 'dmq-wire/rest/record-schemas'
import type { VNode } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { positionText } from '../../../../shared/base/position-text.ts'
import { apiErrorOf } from '../../api/client.ts'
import { ActionForm, type Closable, Dialog } from '../../parts/dialog.tsx'
import { Choice, Field, numberIn, parsePairs, useFields } from '../../parts/fields.tsx'
import { href } from '../../state/route.ts'
import { type Place, whole, writeOne } from './record-api.ts'

type Written = Place & { readonly topic: string }
/** A text: what the write waits for. */
type Outcome = Written | string | null

/** Returns what has become of the last write of a dialog, and the function that makes one. It tries for as long as the dialog is open. */
function useWrite(): [Outcome, (topic: string, record: NewRecordLine) => Promise<void>] {
  const [outcome, setOutcome] = useState<Outcome>(null)
  const isOpen = useRef(true)
  useEffect(
    () => () => {
      isOpen.current = false
    },
    [],
  )
  async function write(topic: string, record: NewRecordLine): Promise<void> {
    let written: Written | null = null
    setOutcome(null)
    try {
      const place = await writeOne(topic, record, failure => {
        setOutcome(
          `Trying again, since ${apiErrorOf(failure).message}. The record may be stored, and will not be twice.`,
        )
        return isOpen.current
      })
      written = { topic, ...place }
    } finally {
      setOutcome(written)
    }
  }
  return [outcome, write]
}

export function WriteRecord({ topic, close }: Closable & { readonly topic: string }): VNode {
  const [fields, bind] = useFields({ key: '', kind: 'text', value: '', headers: '', partition: '' })
  const [written, write] = useWrite()
  const headers = parsePairs(fields.headers).map(([name, value]) => ({ name, value }))
  const record = {
    key: fields.key === '' ? null : fields.key,
    value: fields.kind === 'null' ? null : fields.value,
    ...(headers.length === 0 ? {} : { headers }),
    ...(fields.partition.trim() === '' ? {} : { partition: numberIn(fields.partition) }),
  } as NewRecordLine
  const command = `printf '%s\\n' ${shellWord(JSON.stringify(record))} | ${commandLine('produce', [topic], { '--json': true })}`
  return (
    <Dialog title={`Write a record to ${topic}`} close={close}>
      <ActionForm verb="Write" command={command} run={() => write(topic, record)}>
        <div class="row">
          <Field label="Key" hint="none" {...bind('key')} />
          <Field label="Partition" hint="by the key" kind="number" {...bind('partition')} />
          <Choice label="Kind" choices={{ text: 'text', null: 'null (tombstone)' }} {...bind('kind')} />
        </div>
        {fields.kind === 'text' && <Field label="Value" kind="lines" {...bind('value')} />}
        <Field label="Headers, one in each line" kind="lines" hint="name=value" {...bind('headers')} />
        <Receipt written={written} close={close} />
      </ActionForm>
    </Dialog>
  )
}

/** In another topic the key decides on the partition. */
const BY_KEY = "jq -c 'del(.partitions)'"

/** Writes the same key, value and headers again, with the time of now. */
export function SendAgain({
  topic,
  record,
  close,
}: Closable & { readonly topic: string; readonly record: RecordLine }): VNode {
  const [{ to }, bind] = useFields({ to: topic })
  const [written, write] = useWrite()
  const run = async (): Promise<void> => {
    const { key, value, headers, partition } = await whole(topic, record)
    const target = encodeURIComponent(to.trim())
    // The producer may have had a partitioner of its own, and the records of a key must stay in their order.
    await write(target, { key, value, headers, ...(target === topic ? { partition } : {}) })
  }
  const source = commandLine('consume', [topic], {
    '--partition': record.partition,
    '--from': record.offset,
    '--limit': 1,
    '--json': true,
  })
  return (
    <Dialog title="Send this record again" close={close}>
      <ActionForm
        verb="Send"
        command={[
          source,
          ...(to.trim() === topic ? [] : [BY_KEY]),
          commandLine('produce', [to.trim()], { '--json': true }),
        ].join(' | ')}
        isReady={to.trim() !== ''}
        run={run}
      >
        <p>It gets the same key, value and headers. Every group that reads the topic gets it.</p>
        <Field label="To topic" {...bind('to')} />
        <Receipt written={written} close={close} />
      </ActionForm>
    </Dialog>
  )
}

function Receipt({ written, close }: Closable & { readonly written: Outcome }): VNode {
  if (typeof written === 'string') return <p role="status">{printable(written)}</p>
  return (
    <p role="status">
      {written !== null && (
        <a href={href(['topics', written.topic], { record: positionText(written) })} onClick={close}>
          Written to {written.topic}-{written.partition} at offset {written.offset}
        </a>
      )}
    </p>
  )
}
