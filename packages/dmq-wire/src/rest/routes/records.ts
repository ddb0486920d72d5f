import Type, { type Static, type TSchema } from 'typebox'
import type { LinesResponse } from '../lines.ts'
import { topicPermission } from '../needs.ts'
import {
  DeletedRecords,
  DeletionQuery,
  LINES,
  ReadLine,
  RecordsParams,
  RecordsQuery,
  RecordWriteQuery,
  WrittenLine,
} from '../record-schemas.ts'
import { WRITE_BYTES_MAX } from '../record-writes.ts'
import { relayed, storageRoute } from '../route.ts'

function linesOf<Line extends TSchema>(line: Line, description: string): LinesResponse<Static<Line>> {
  return {
    description,
    content: { [LINES]: { schema: Type.String({ contentMediaType: LINES, contentSchema: line }) } },
  }
}

export const readRecords = storageRoute({
  name: 'readRecords',
  method: 'GET',
  path: '/records/:topic',
  needs: topicPermission('READ'),
  audit: 'use',
  schema: {
    summary: 'Records of a topic, of all partitions, as lines of JSON.',
    description:
      'The oldest first, as consumers of what is committed see them. The last line says why reading ended: `end`, `limit` (1000 records, unless another limit is given), `bytes` or `time`. Its `next` is the place `from` which another request can go on. `unstable` counts the offsets that wait for an open transaction, if there is one.',
    params: RecordsParams,
    querystring: RecordsQuery,
    response: { 200: linesOf(ReadLine, 'each line is a record, the progress, or an error') },
  },
})

export const writeRecords = storageRoute({
  name: 'writeRecords',
  method: 'POST',
  path: '/records/:topic',
  needs: topicPermission('WRITE'),
  audit: 'use',
  bodyBytesMax: WRITE_BYTES_MAX,
  bodyType: LINES,
  schema: {
    summary: 'Writes records, each a line of JSON, and answers with a line for each.',
    description:
      'A line is `{"key":"o-1","value":"text"}`, with `headers`, `partition` and `timestamp` if they are wanted. Answered is its `partition` and `offset`, or an `error`. With a `ticket`, writing stops at the first bad line, and may take only the first lines: send those that have no answer with the next ticket.',
    params: RecordsParams,
    querystring: RecordWriteQuery,
    body: Type.String({ description: 'lines of JSON' }),
    response: { 200: linesOf(WrittenLine, 'partition and offset in each line') },
  },
})

export const deleteRecords = storageRoute({
  name: 'deleteRecords',
  method: 'DELETE',
  path: '/records/:topic',
  needs: topicPermission('DELETE'),
  schema: {
    summary: 'Deletes the records before an offset or a time, on all replicas.',
    params: RecordsParams,
    querystring: DeletionQuery,
    response: { 200: DeletedRecords },
  },
})

export const relayedReadRecords = relayed(readRecords)
export const relayedWriteRecords = relayed(writeRecords)
export const relayedDeleteRecords = relayed(deleteRecords)
