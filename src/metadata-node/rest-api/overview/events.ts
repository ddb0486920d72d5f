import type { LineOf } from 'dmq-wire/rest/lines'
import { onCluster } from 'dmq-wire/security/acl'
import { ByteParts } from '../../../shared/http/answer.ts'
import { sleep, within } from '../../../shared/io/clock.ts'
import type { Overview } from '../../../shared/protocol/rest/overview-schemas.ts'
import { EVENTS } from '../../../shared/protocol/rest/overview-schemas.ts'
import { pulseOf } from '../../../shared/protocol/rest/pulse.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Access } from '../../../shared/security/access.ts'
import { type MonitorContext, monitorEndpoint } from '../context.ts'

const STREAMS_MAX = 200
/** An event comes at least this often, and after a change as soon as the shorter time has passed. */
const BEAT_MS = 1_000
const APART_MS = 200

/** All streams send the same bytes. */
const texts = new WeakMap<Overview, Buffer>()

export const handleEvents = monitorEndpoint(routes.events, (context, call) => {
  call.setHeader('cache-control', 'no-store')
  // Proxies would collect the events.
  call.setHeader('x-accel-buffering', 'no')
  const access = context.security.accessOf(call.caller)
  return new ByteParts(EVENTS, left => pulses(context, access, left), 'streams of events', STREAMS_MAX)
})

async function* pulses(
  { monitor, clock }: MonitorContext,
  access: Access,
  left: AbortSignal,
): AsyncGenerator<Buffer> {
  while (!left.aborted) {
    const changed = Promise.withResolvers<void>()
    const forget = monitor.onChange(changed.resolve)
    try {
      const overview = await monitor.overview()
      yield access.sees(onCluster('DESCRIBE')) ? eventWith(overview) : eventOf(pulseOf(overview))
      await sleep(clock, APART_MS)
      await within(changed.promise, BEAT_MS - APART_MS, clock, undefined)
    } finally {
      forget()
    }
  }
}

function eventWith(overview: Overview): Buffer {
  if (!texts.has(overview)) texts.set(overview, eventOf({ ...pulseOf(overview), overview }))
  return texts.get(overview)!
}

function eventOf(pulse: LineOf<typeof routes.events>): Buffer {
  return Buffer.from(`id: ${pulse.version}\ndata: ${JSON.stringify(pulse)}\n\n`)
}
