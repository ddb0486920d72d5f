import type { BrokerView } from '../protocol/rest/schemas.ts'

/** Returns whether the broker is away and holds nothing. It is listed until `dmq broker remove` takes it out. */
export function isGhost({ status, replicas }: BrokerView): boolean {
  return status === 'OFFLINE' && replicas === 0
}

const YEAR_10000 = 253_402_300_800_000

/**
 * Returns a time such as `2026-11-21 08:01:17Z`: the Z says that it is UTC, whatever the machine's own zone. Clients may
 * write any number as a timestamp. One that is no such time is shown as it is.
 */
export function timeText(epochMs: number | null): string | null {
  if (epochMs === null) return null
  if (!(epochMs >= 0 && epochMs < YEAR_10000)) return `(timestamp ${epochMs})`
  return `${new Date(epochMs).toISOString().replace('T', ' ').slice(0, 19)}Z`
}
