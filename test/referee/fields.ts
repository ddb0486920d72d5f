import { decompressed } from '../../src/shared/protocol/kafka/compression.ts'
import { NO_UUID } from '../../src/shared/protocol/kafka/fields.ts'
import {
  batchBytes,
  codecOf,
  hasAppendTime,
  headerOf,
  isControl,
  isTransactional,
} from '../../src/shared/protocol/kafka/record-batch.ts'
import { recordsIn } from '../../src/shared/protocol/kafka/records.ts'

/** An answer as its fields, by paths such as `topics[a].partitions[0].errorCode`. */
export type Fields = Record<string, string | number | boolean | null>

/** Times that cases write are before this one. Later ones come from a broker's clock, or from that of the run. */
const OWN_TIMES_END = 1_750_000_000_000
/** Fields whose values no two clusters share, or that are wording. */
const IGNORED =
  /^(throttleTimeMs|\w*[eE]rrorMessage|documentation|finalizedFeaturesEpoch|totalBytes|usableBytes)$/
/** Tagged fields that only DMQ's replicas and `dmq copy` get. Clients read their defaults. */
const OWN = /^(deleteHorizon|hasWorkers|isDamaged|unfinished)$/
const PLACES = /^(host|port|clientHost|clusterId|logDir)$/
const IDS = /^(topicId|producerId|memberId|leader)$/
const TIMES = /(Timestamp|^timestamp|TimeMs)$/
/** Lists whose order means something. Others are sorted, or known by a field of their items. */
const ORDERED = /^(replicaNodes|replicas|synonyms|batches|records)$/
const KEYS =
  'name topic topicName topicId key groupId transactionalId feature resourceName user entityType apiKey nodeId brokerId batchIndex index partition partitionIndex partitionId memberId groupInstanceId producerId'.split(
    ' ',
  )

/** Makes the answers of one cluster to one case comparable with those of another: ids by their first appearance, times and places as words. */
export class FieldReader {
  readonly #prefix: string
  readonly #ids = new Map<unknown, string>()

  /** `prefix`: that of the names of the case, which differs from run to run. */
  constructor(prefix: string) {
    this.#prefix = prefix
  }

  async read(answer: unknown): Promise<Fields> {
    const fields: Fields = {}
    await this.#add(fields, '', '', answer)
    return fields
  }

  async #add(fields: Fields, path: string, name: string, value: unknown): Promise<void> {
    if (IGNORED.test(name) || OWN.test(name)) return
    if (name === 'records' && Array.isArray(value) && value.every(Buffer.isBuffer))
      return this.#add(fields, path, 'batches', await batchesIn(Buffer.concat(value)))
    if (value === null || typeof value !== 'object' || Buffer.isBuffer(value)) {
      fields[path] = this.#plain(name, value)
    } else if (!Array.isArray(value)) {
      for (const [key, inner] of Object.entries(withoutFiller(value)))
        await this.#add(fields, path === '' ? key : `${path}.${key}`, key, inner)
    } else if (value.every(item => typeof item !== 'object')) {
      const items = value.map(item => this.#plain(name, item))
      fields[path] = `[${(ORDERED.test(name) ? items : items.sort()).join()}]`
    } else
      for (const [key, item] of this.#keyed(name, value)) await this.#add(fields, `${path}[${key}]`, '', item)
  }

  #keyed(list: string, items: readonly Record<string, unknown>[]): [string, unknown][] {
    const seen = new Map<string, number>()
    return items.map((item, i) => {
      // An empty name is a name, unless an id stands in its place.
      const known = KEYS.filter(key => ![undefined, null, NO_UUID].includes(item[key] as string))
      const field = known.find(
        key => item[key] !== '' || !known.some(other => /^(topicId|groupInstanceId)$/.test(other)),
      )
      const key = `${ORDERED.test(list) || field === undefined ? i : this.#plain(field, item[field])}`
      seen.set(key, (seen.get(key) ?? 0) + 1)
      return [seen.get(key) === 1 ? key : `${key} again ${seen.get(key)}`, item]
    })
  }

  #plain(name: string, value: unknown): Fields[string] {
    if (value === null || value === '' || value === -1 || value === NO_UUID)
      return value === NO_UUID ? 'no id' : (value as null)
    if (PLACES.test(name)) return 'a place'
    if (IDS.test(name)) return this.#idOf(name === 'leader' ? 'memberId' : name, value)
    if (TIMES.test(name) && (value as number) > OWN_TIMES_END) return 'a time'
    if (typeof value === 'number' || typeof value === 'boolean') return value
    const text = (Buffer.isBuffer(value) ? value.toString('latin1') : `${value}`).replaceAll(this.#prefix, '')
    return text.length > 60 ? `${text.slice(0, 20)}… (${text.length} characters)` : text
  }

  #idOf(kind: string, value: unknown): string {
    const key = `${kind} ${value}`
    if (!this.#ids.has(key))
      this.#ids.set(key, `${kind} ${[...this.#ids.values()].filter(id => id.startsWith(kind)).length + 1}`)
    return this.#ids.get(key)!
  }
}

/** Beside an error, Kafka may say 0 for no producer, which would be taken for an id. */
function withoutFiller(value: object): object {
  return 'producerId' in value && (value as { errorCode?: number }).errorCode
    ? { ...value, producerId: -1 }
    : value
}

/** Returns whole batches as fields. Kafka may end its answer with a part of one, which clients drop. */
async function batchesIn(bytes: Buffer): Promise<object[]> {
  const batches: object[] = []
  for (
    let at = 0;
    at + 12 <= bytes.length && at + batchBytes(bytes, at) <= bytes.length;
    at += batchBytes(bytes, at)
  ) {
    const batch = bytes.subarray(at, at + batchBytes(bytes, at))
    const { bytes: _, baseTimestamp: __, ...header } = headerOf(batch)
    const records = recordsIn(await decompressed(batch).catch(() => batch))
    const kind = [
      isControl(batch) && 'control',
      isTransactional(batch) && 'transactional',
      hasAppendTime(batch) && 'append time',
    ]
    batches.push({ ...header, codec: codecOf(batch), kind: kind.filter(Boolean).join(), records })
  }
  return batches
}
