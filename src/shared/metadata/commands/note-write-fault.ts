import type { Broker, WriteFault } from '../broker.ts'
import { isActiveStatus, withStatus } from '../broker.ts'
import type { Decision, Moment } from '../decision.ts'
import type { Image } from '../image.ts'
import { brokerLeaves } from './partitions-of-broker.ts'
import { staleEpoch, unknownBroker } from './register-broker.ts'

/**
 * Notes that a broker cannot take records, or can again (null). Meanwhile it leads only partitions of which no other
 * replica in sync can take any. Those it keeps, for reads and deletions.
 */
export type NoteWriteFaultCommand = {
  readonly type: 'NoteWriteFaultCommand'
  readonly time: number
  readonly brokerId: number
  readonly brokerEpoch: number
  readonly fault: WriteFault | null
}

export function decide(
  image: Image,
  { brokerId, brokerEpoch, fault }: NoteWriteFaultCommand,
  moment: Moment,
): Decision {
  const before = image.broker(brokerId)
  if (before === undefined) return unknownBroker(brokerId)
  if (before.brokerEpoch !== brokerEpoch) return staleEpoch(before, brokerEpoch)
  if (hasFault(before, fault)) return { changes: [] }

  const { time } = moment
  const { fault: old, ...rest } = { ...before, modifiedAt: time }
  const noted =
    fault === null
      ? rest
      : { ...rest, fault: { reason: fault.reason, copies: fault.copies, since: old?.since ?? time } }
  if (!isActiveStatus(before.status)) return { changes: [{ kind: 'brokerSet', broker: noted }] }
  const broker = withStatus(
    noted,
    'ONLINE',
    before.drain === null ? 'it can write again' : 'being drained',
    time,
  )
  return { changes: [{ kind: 'brokerSet', broker }, ...brokerLeaves(image, broker, 'none', moment)] }
}

/** True if the metadata says just this of the broker. */
export function hasFault({ fault: known }: Broker, fault: WriteFault | null): boolean {
  return known?.reason === fault?.reason && known?.copies === fault?.copies
}
