import { lineIn } from 'dmq-wire/rest/lines'
import { requestOf } from 'dmq-wire/rest/request'
import type { Overview, Pulse } from '../../../shared/protocol/rest/overview-schemas.ts'
import { pulseOf } from '../../../shared/protocol/rest/pulse.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { Store, useStore } from '../state/store.ts'
import { API, linesOf, open, read } from './client.ts'
import { checkSession, session } from './session.ts'

/**
 * The events of the node. A browser opens six connections to it at most, so one tab holds the stream and tells the others. A tab that hears
 * nothing opens a stream itself, and of two that hold one, the higher id gives way. Web Locks would do this too, but only with HTTPS.
 */

const TICK_MS = 250
/** The node sends an event each second. */
const TAKE_OVER_MS = 1_500
export const SILENT_MS = 4_000

/** The last event, and when it came, by this browser's clock. */
export const pulse = new Store<(Pulse & { readonly cameAt: number }) | null>(null)
/** True: the node has stopped sending events. */
export const isSilent = new Store(false)
/** The time by the node's clock, once a second. */
export const now = new Store(Date.now())

const id = Math.random()
const tabs = new BroadcastChannel(`dmq ${API.pathname}`)
let stream: AbortController | null = null
let dueAt = 0
let aheadMs = 0

export function startFeed(): void {
  tabs.onmessage = ({ data }: MessageEvent<{ readonly id: number; readonly event: Pulse } | 'caller'>) => {
    if (data === 'caller') return void checkSession()
    if (data.id < id) stream?.abort()
    if (stream === null) took(data.event)
  }
  let caller: string | null = null
  session.listen(() => {
    const next = typeof session.value === 'object' ? (session.value?.principal ?? null) : ''
    if (caller !== null && next !== caller) {
      tabs.postMessage('caller')
      begin()
    }
    caller = next
  })
  setInterval(tick, TICK_MS)
  setInterval(() => now.set(Date.now() + aheadMs), 1_000)
  void checkSession()
  begin()
}

/** Forgets what the last caller was told. The first view waits for no stream. */
function begin(): void {
  stream?.abort()
  pulse.set(null)
  dueAt = Date.now() + TICK_MS
  if (session.value === 'needed') return
  read(routes.showOverview).then(
    overview => pulse.value === null && took({ ...pulseOf(overview), overview }, 0),
    () => {},
  )
}

function tick(): void {
  isSilent.set(Date.now() - (pulse.value?.cameAt ?? Number.POSITIVE_INFINITY) >= SILENT_MS)
  if (Date.now() < dueAt) return
  dueAt = Date.now() + TAKE_OVER_MS
  if (stream !== null) return stream.abort()
  // Another tab may have logged in.
  if (session.value === 'needed' || session.value === null) void checkSession()
  else void hold()
}

async function hold(): Promise<void> {
  const own = new AbortController()
  stream = own
  dueAt = Date.now() + SILENT_MS
  try {
    for await (const lines of linesOf(await open(requestOf(routes.events), own.signal))) {
      const data = lines.findLast(line => line.startsWith('data: '))
      if (data === undefined) continue
      const event = lineIn(routes.events, data.slice('data: '.length))
      took(event, SILENT_MS)
      tabs.postMessage({ id, event })
    }
  } catch {
    // The page shows the age of what it has, and the next tick tries again.
  }
  stream = null
  if (own.signal.aborted) return
  dueAt = Date.now() + 2 * TICK_MS
  await checkSession()
}

/** `patienceMs`: how long to wait for the next event. */
function took(event: Pulse, patienceMs = TAKE_OVER_MS + 1_000 * id): void {
  if (session.value === 'needed') return
  const cameAt = Date.now()
  if (patienceMs > 0) dueAt = cameAt + patienceMs
  aheadMs = event.time - cameAt
  // Rights are metadata.
  if (pulse.value !== null && pulse.value.version !== event.version) void checkSession()
  now.set(event.time)
  pulse.set({ ...event, cameAt })
}

/** Null: it has not come yet, or the caller may not describe the cluster. */
export function useOverview(): Overview | null {
  return useStore(pulse)?.overview ?? null
}
