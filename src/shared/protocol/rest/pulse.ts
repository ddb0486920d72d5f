import type { Overview, Pulse } from './overview-schemas.ts'

/** A member of the quorum that has not answered for this long is away. */
export const SILENT_MS = 3_000

/** Returns what every user hears each second. A page needs the other nodes when its own is gone. */
export function pulseOf({ version, time, nodeId, quorum }: Overview): Pulse {
  const others = quorum.members.flatMap(({ id, url, lastContactMs }) =>
    url === null || id === nodeId || (lastContactMs ?? 0) > SILENT_MS ? [] : [{ id, url }],
  )
  return { version, time, others }
}
