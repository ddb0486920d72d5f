import Type, { type Static } from 'typebox'
import { described } from './fields.ts'

/** Records that are read and written one by one, as lines of JSON. */
const closed = { additionalProperties: false }

export const LINES = 'application/x-ndjson'

export const RecordsParams = Type.Object({
  topic: Type.String({ minLength: 1, maxLength: 249, description: 'the name of the topic' }),
})

export const RecordsQuery = Type.Object(
  {
    partition: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: 1_000_000,
        description: 'reads only this partition. Left out: all',
      }),
    ),
    from: Type.Optional(
      Type.String({
        maxLength: 100_000,
        description:
          'earliest, latest, an offset, -10 for the ten newest that match, a time as 2026-12-24T18:00:00Z, or offsets by partition as 0:17,1:5, as `next` has them',
      }),
    ),
    limit: Type.Optional(
      Type.Integer({ minimum: 1, maximum: 1_000_000_000, description: 'maximum number of records' }),
    ),
    maxBytes: Type.Optional(
      Type.Integer({
        minimum: 1,
        description: 'ends after this many bytes of keys, values and headers were read',
      }),
    ),
    maxMs: Type.Optional(Type.Integer({ minimum: 1, description: 'ends after this many milliseconds' })),
    filter: Type.Optional(
      Type.String({ maxLength: 1_000, description: 'only records with this text in key, value or a header' }),
    ),
    where: Type.Optional(
      Type.String({
        maxLength: 1_000,
        description:
          'only records whose value is JSON and matches: total > 100 and customer.id = "c-7"; operators are =, !=, <, <=, >, >= and exists',
      }),
    ),
    decode: Type.Optional(
      Type.Boolean({
        description:
          'decodes keys and values that name a schema of the registry; filter and where then see the JSON',
      }),
    ),
    newestFirst: Type.Optional(
      Type.Boolean({ description: 'reads backwards: the records before `from`, which is latest by default' }),
    ),
    skipLeaderless: Type.Optional(
      Type.Boolean({ description: 'leaves out partitions without a leader, where it would fail' }),
    ),
    contentMax: Type.Optional(
      Type.Integer({
        minimum: 16,
        description: 'cuts a key, a value or the headers after this many bytes; the line then has `cut`',
      }),
    ),
    perSecond: Type.Optional(
      Type.Integer({
        minimum: 1,
        description: 'a sample of at most this many records a second; `leftOut` counts the others',
      }),
    ),
    live: Type.Optional(
      Type.Boolean({ description: 'goes on with what comes, until the connection is closed' }),
    ),
  },
  closed,
)
export type RecordsQuery = Static<typeof RecordsQuery>

/** Content of a key, value or header. Bytes that are valid UTF-8 are sent as text, others as `{ "base64": "..." }`. Null: there is no content. */
export const Base64 = Type.Object(
  { base64: Type.String({ description: 'bytes that are not valid UTF-8, in Base64' }) },
  closed,
)
export const Content = Type.Union([Type.String(), Base64, Type.Null()])
export type Content = Static<typeof Content>

const header = {
  name: Type.String({ description: 'the name of the header' }),
  value: described(Content, 'its value, as text or Base64'),
}
const HEADERS = 'the headers of the record; a name may come twice'

/** The fields of every record and job. */
export const recordContent = {
  key: described(Content, 'the key of the record: text if it is valid UTF-8, else Base64; null: it has none'),
  value: described(
    Content,
    'the value of the record: text if it is valid UTF-8, else Base64; null: it has none',
  ),
  headers: Type.Array(Type.Object(header), { description: HEADERS }),
}

/** A key or a value that names a schema. */
export const Decoded = Type.Union([
  Type.Object({
    id: Type.Integer({ description: 'the id of the schema' }),
    subject: Type.String({ description: 'a subject that has the schema' }),
    version: Type.Integer({ description: 'its version in that subject' }),
    schemaType: Type.String({ description: 'AVRO, JSON or PROTOBUF' }),
    json: Type.String({ description: 'JSON as text, so that no parser rounds its numbers' }),
  }),
  Type.Object({ error: Type.String({ description: 'why it is not decoded' }) }),
])
export type Decoded = Static<typeof Decoded>

export const RecordLine = Type.Object({
  partition: Type.Integer({ description: 'the partition of the record' }),
  offset: Type.Integer({ description: 'its offset in that partition' }),
  timestamp: Type.Integer({ description: 'epoch milliseconds' }),
  ...recordContent,
  headers: Type.Array(Type.Object(header, closed), { description: HEADERS }),
  cut: Type.Optional(
    Type.Object(
      {
        key: Type.Integer({ description: 'the bytes of the whole key' }),
        value: Type.Integer({ description: 'the bytes of the whole value' }),
        headers: Type.Integer({ description: 'the number of all headers' }),
      },
      {
        description:
          'the line is not the whole record: the bytes of its key and value, and the number of its headers',
      },
    ),
  ),
  decoded: Type.Optional(
    Type.Object(
      {
        key: Type.Optional(described(Decoded, 'the decoded key')),
        value: Type.Optional(described(Decoded, 'the decoded value')),
      },
      { description: 'only with `decode`: the key and the value, if they name a schema' },
    ),
  ),
  unreadable: Type.Optional(Type.String({ description: 'why nobody can read the batch that begins here' })),
})
export type RecordLine = Static<typeof RecordLine>

/** A line about the progress: the first one, the last one, and one now and then while no record is found. */
const ReadingLine = Type.Object({
  state: Type.Enum(['reading', 'end', 'limit', 'bytes', 'time'], {
    description: 'only in a line about the progress. The last line says why reading has ended',
  }),
  read: Type.Integer({ description: 'the number of records that were looked at' }),
  next: Type.Optional(
    Type.String({
      description: 'pass as `from` to continue. It is missing while the newest records are searched for',
    }),
  ),
  topicId: Type.Optional(
    Type.String({
      description: 'the topic that `next` refers to. A later topic with the same name has another id',
    }),
  ),
  partitions: Type.Optional(
    Type.Integer({ description: 'with topicId: how many partitions that topic has' }),
  ),
  backTo: Type.Optional(
    Type.Integer({
      description: 'with newestFirst: all records after this time were looked at, in epoch milliseconds',
    }),
  ),
  leftOut: Type.Optional(
    Type.Integer({ description: 'the number of records that `perSecond` has left out so far' }),
  ),
  deleted: Type.Optional(
    Type.Integer({ description: 'the number of offsets that were deleted before reading came to them' }),
  ),
  unstable: Type.Optional(
    Type.Integer({
      description: 'in the last line: the number of offsets that cannot be read until a transaction ends',
    }),
  ),
  undecoded: Type.Optional(
    Type.String({
      description:
        'the first value that a search has left out and could not decode: its partition and offset, and the reason',
    }),
  ),
})
export type ReadingLine = Static<typeof ReadingLine>

const failure = {
  code: Type.String({ description: 'an error code of the REST API' }),
  message: Type.String({ description: 'what went wrong' }),
}

export const ReadLine = Type.Union([
  RecordLine,
  ReadingLine,
  Type.Object({ error: Type.Object(failure, { description: 'why reading has failed' }) }),
])
export type ReadLine = Static<typeof ReadLine>

/**
 * A record that is to be written. Lines that were read can be written again: one with an `offset` keeps its `partition` only if the topic has as
 * many `partitions` as the one that it comes from. Otherwise its key decides.
 */
export type NewRecordLine = Partial<Omit<RecordLine, 'unreadable' | 'cut' | 'decoded'>> & {
  readonly partitions?: number
}

export const RecordWriteQuery = Type.Object({
  ticket: Type.Optional(
    Type.String({
      maxLength: 100,
      description:
        '`new` without lines asks for the first ticket; each answer has the next one in X-Next-Ticket. A request that is sent again with its ticket, to any node, is written once',
    }),
  ),
  firstAttempt: Type.Optional(
    Type.Boolean({
      description:
        'no earlier request with this ticket can have been stored. If the topic has changed since the ticket was given, nothing is written, and the response has X-Ticket-Void',
    }),
  ),
})

/** Result for each record, in their order. */
export const WrittenLine = Type.Union([
  Type.Object({
    partition: Type.Integer({ description: 'the partition to which the record was written' }),
    offset: Type.Integer({ description: 'its offset in that partition' }),
  }),
  Type.Object({
    error: Type.Object(
      {
        ...failure,
        line: Type.Integer({ description: 'the line of the request, counted from 1, blank lines too' }),
      },
      { description: 'why this record has failed' },
    ),
  }),
])
export type WrittenLine = Static<typeof WrittenLine>

export const DeletionQuery = Type.Object(
  {
    before: Type.String({
      maxLength: 100,
      description: 'an offset, a time as 2026-12-24T18:00:00Z, or latest for all records',
    }),
    partition: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: 1_000_000,
        description: 'deletes only in this partition. Left out: in all',
      }),
    ),
    validateOnly: Type.Optional(Type.Boolean({ description: 'true: says what would be deleted' })),
  },
  closed,
)

export const DeletedRecords = Type.Object({
  partitions: Type.Array(
    Type.Object({
      partition: Type.Integer({ description: 'the number of the partition' }),
      from: Type.Integer({ description: 'the offset at which it began' }),
      to: Type.Integer({ description: 'the offset at which it begins now' }),
    }),
    { description: 'the log start offset of each partition, before and after' },
  ),
})
export type DeletedRecords = Static<typeof DeletedRecords>
