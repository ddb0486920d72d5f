import type { Broker } from '../broker.ts'
import type { Decision, Moment } from '../decision.ts'
import type { Image } from '../image.ts'
import { bitOf } from '../leadership.ts'
import { unknownBroker } from './register-broker.ts'

/** Notes that a broker which started without its disk has all its replicas in sync again. Its disk is missed no more. */
export type NoteRefillCommand = {
  readonly type: 'NoteRefillCommand'
  readonly time: number
  readonly brokerId: number
}

export function decide(image: Image, { brokerId }: NoteRefillCommand, { time }: Moment): Decision {
  const before = image.broker(brokerId)
  if (before === undefined) return unknownBroker(brokerId)
  if (!isRefilled(image, before)) return { changes: [] }
  const { diskMissingSince: _, ...broker } = before
  return { changes: [{ kind: 'brokerSet', broker: { ...broker, modifiedAt: time } }] }
}

/** True if the broker's disk counts as missing, although all its replicas are in sync. */
export function isRefilled(image: Image, { brokerId, diskMissingSince }: Broker): boolean {
  if (diskMissingSince === undefined) return false
  return image.rowsWithReplicaOn(brokerId).every(row => {
    const { replicas, isr } = image.partition(row)
    return (isr & bitOf(replicas, brokerId)) !== 0
  })
}
