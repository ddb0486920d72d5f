import { IdempotentWriter } from 'dmq-wire/rest/client/idempotent-writer'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { lineIn } from 'dmq-wire/rest/lines'
import type { NewRecordLine, ReadLine, RecordLine, RecordsQuery } from 'dmq-wire/rest/record-schemas'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { type AsTyped, ask, linesOf, open, typedRequest } from '../../api/client.ts'

export type Place = { readonly partition: number; readonly offset: number }

/** Yields records and lines of progress. Throws {@link RequestFailed}. */
export async function* readLines(
  topic: string,
  query: AsTyped<RecordsQuery>,
  signal?: AbortSignal,
): AsyncGenerator<Exclude<ReadLine, { error: unknown }>> {
  const response = await open(typedRequest(routes.relayedReadRecords, { params: { topic }, query }), signal)
  for await (const lines of linesOf(response))
    for (const text of lines) {
      const line = lineIn(routes.relayedReadRecords, text)
      if ('error' in line) throw new RequestFailed(line.error.code, line.error.message)
      yield line
    }
}

/** Without `contentMax`, the record is whole. */
export async function readOne(
  topic: string,
  { partition, offset }: Place,
  contentMax?: number,
): Promise<RecordLine> {
  for await (const line of readLines(topic, { partition, from: offset, limit: 1, contentMax, decode: true }))
    if ('offset' in line && line.offset === offset) return line
  throw new RequestFailed(
    'NO_RECORD',
    `partition ${partition} has no record at offset ${offset}: it was deleted, compacted away or aborted, or is not written yet`,
  )
}

export async function whole(topic: string, record: RecordLine): Promise<RecordLine> {
  return record.cut === undefined ? record : readOne(topic, record)
}

const RETRY_MS = 500

/** Repeats the write with its ticket for as long as `goesOn` says, so the record is stored once. That is told each failure. */
export async function writeOne(
  topic: string,
  record: NewRecordLine,
  goesOn: (failure: RequestFailed) => boolean,
): Promise<Place> {
  const { results, failure } = await new IdempotentWriter(topic, routes.relayedWriteRecords).write(
    JSON.stringify(record),
    {
      ask,
      moveOn: () => {},
      backOff: async failed => goesOn(failed) && new Promise(resolve => setTimeout(resolve, RETRY_MS, true)),
    },
  )
  const [written] = results
  if (failure !== null) throw failure
  if (written === undefined)
    throw new RequestFailed('NOT_WRITTEN', 'the topic has changed meanwhile; try again')
  if ('error' in written) throw new RequestFailed(written.error.code, written.error.message)
  return written
}

export function download(name: string, content: BlobPart): void {
  const link = document.createElement('a')
  link.href = URL.createObjectURL(new Blob([content], { type: 'application/octet-stream' }))
  link.download = name
  link.click()
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000)
}
