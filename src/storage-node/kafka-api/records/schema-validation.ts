import { DmqError, messageOf } from 'dmq-wire/base/errors'
import type { Clock } from '../../../shared/io/clock.ts'
import { nextTurn } from '../../../shared/io/in-steps.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { decompressed } from '../../../shared/protocol/kafka/compression.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { recordCountOf } from '../../../shared/protocol/kafka/record-batch.ts'
import { beginAlike, recordsOneByOne } from '../../../shared/protocol/kafka/records.ts'
import { ID_BYTES, PARTS, type Part, type SchemaId, schemaIdOf } from '../../../shared/schemas/wire.ts'
import type { Subjects } from '../../registry/subjects.ts'
import type { KafkaContext } from '../handler.ts'
import type { BatchFault } from './batch-faults.ts'

/** A producer does not wait long for the registry: it sends its batch again. */
const PATIENCE_MS = 1_000
const RECORDS_PER_TURN = 10_000
const NAMED_MAX = 10_000

const VALIDATION = { key: 'confluent.key.schema.validation', value: 'confluent.value.schema.validation' }

type Refused = {
  readonly batchIndex: number
  readonly batchIndexErrorMessage: string
  readonly id: SchemaId | null
}

export function validatesSchemas(config: Topic['config']): boolean {
  return config[VALIDATION.value] === 'true' || config[VALIDATION.key] === 'true'
}

/** Refuses a batch unless each key and value that the topic validates is null, or names a schema of the topic. Payloads are not decoded. */
export async function withKnownSchemas<Batch extends { readonly records: Buffer }>(
  admitting: Batch | BatchFault | Promise<Batch | BatchFault>,
  topic: Topic,
  registry: KafkaContext['registry'],
  clock: Clock,
): Promise<Batch | BatchFault> {
  const admitted = await admitting
  if ('errorCode' in admitted) return admitted
  const batch = await decompressed(admitted.records).catch(messageOf)
  if (typeof batch === 'string')
    return {
      errorCode: KAFKA_ERRORS.MESSAGE_TOO_LARGE,
      message: `the schemas of the batch cannot be validated: ${batch}`,
    }

  let refused = await refusedIn(batch, topic, registry.known, clock)
  try {
    // The schema may have been registered a moment ago, at another node.
    if (refused.some(({ id }) => id !== null))
      refused = await refusedIn(batch, topic, (await registry.current(PATIENCE_MS)).subjects, clock)
  } catch (error) {
    if (!(error instanceof DmqError)) throw error
    return { errorCode: KAFKA_ERRORS.NOT_ENOUGH_REPLICAS, message: error.message }
  }
  if (refused.length === 0) return admitted
  return {
    errorCode: KAFKA_ERRORS.INVALID_RECORD,
    message: refused[0]!.batchIndexErrorMessage,
    recordErrors: refused,
  }
}

async function refusedIn(batch: Buffer, topic: Topic, subjects: Subjects, clock: Clock): Promise<Refused[]> {
  const checks = PARTS.filter(part => topic.config[VALIDATION[part]] === 'true').map(part => ({
    part,
    taken: null as SchemaId | null,
  }))
  // Usually all records name the same schema, and the first stands for all.
  const isAlike =
    recordCountOf(batch) <= RECORDS_PER_TURN && checks.every(({ part }) => beginAlike(batch, part, ID_BYTES))
  const refused: Refused[] = []
  let batchIndex = 0
  for (const record of recordsOneByOne(batch)) {
    for (const check of checks) {
      const { part } = check
      const id = record[part] === null ? undefined : schemaIdOf(record, part)
      if (id === undefined || (id !== null && id === check.taken)) continue
      const fault = faultOf(id, part, topic, subjects)
      if (fault === null) check.taken = id
      else if (refused.at(-1)?.batchIndex !== batchIndex)
        refused.push({ batchIndex, batchIndexErrorMessage: fault, id })
    }
    if (refused.length === NAMED_MAX || (isAlike && refused.length === 0)) break
    if (++batchIndex % RECORDS_PER_TURN === 0) await nextTurn(clock)
  }
  return refused
}

/** The names of records are not known without parsing. So the strategies that use them take any subject, or any of the topic. */
function faultOf(
  id: SchemaId | null,
  part: Part,
  { name, config }: Topic,
  subjects: Subjects,
): string | null {
  if (id === null)
    return `the ${part} names no schema, and ${name} has ${VALIDATION[part]}=true: write it with a serializer of the schema registry`
  const strategy = config[`confluent.${part}.subject.name.strategy`] ?? ''
  const prefix = strategy.endsWith('.RecordNameStrategy')
    ? ''
    : strategy.endsWith('.TopicRecordNameStrategy')
      ? `${name}-`
      : null
  const own = `${name}-${part}`
  for (const { subject } of subjects.withId(id))
    if (prefix === null ? subject === own : subject.startsWith(prefix)) return null
  return `the ${part} names schema ${id}, which is not registered under ${prefix === null ? `the subject ${own}` : `a subject ${prefix}*`}`
}
