import { printable } from 'dmq-wire/base/printable'
import type { VNode } from 'preact'
import { now, pulse, SILENT_MS } from '../api/feed.ts'
import { Time } from '../parts/basics.tsx'
import { useStore } from '../state/store.ts'
import { span } from '../text/numbers.ts'

const OPENED_AT = Date.now()

/** Returns for how long the node has been silent; 0: it is not. */
function useSilentMs(): number {
  useStore(now)
  const ms = Date.now() - (useStore(pulse)?.cameAt ?? OPENED_AT)
  return ms < SILENT_MS ? 0 : ms
}

/** When the data are old, their age is the largest thing on the page. */
export function Silence(): VNode | null {
  const ms = useSilentMs()
  const last = pulse.value
  if (ms === 0 || last === null) return null
  const { others = [] } = last
  return (
    <div class="silence">
      <p class="age">No answer for {span(ms)}</p>
      <p>
        This is how it was at <Time at={last.time} />. The page goes on by itself when the node is back.
      </p>
      <p class="tools">
        {others.map(({ id, url }) => (
          <a key={id} href={`${location.protocol}//${new URL(url).host}/console/${location.hash}`}>
            Open at node {id}
          </a>
        ))}
      </p>
    </div>
  )
}

/** Tells screen readers of changes of state, and not of numbers. */
export function Announcer(): VNode {
  const isSilent = useSilentMs() > 0
  const overview = pulse.value?.overview
  const state = (overview?.cluster ?? overview)?.state
  const worst = overview?.findings.find(({ code }) => code !== 'JOBS_DEAD')
  const text =
    state === undefined
      ? ''
      : `The cluster is ${state.toLowerCase().replace('_', ' ')}${worst ? `: ${worst.code.toLowerCase().replaceAll('_', ' ')}` : ''}.`
  return (
    <p class="unseen" role="status">
      {isSilent ? 'The node does not answer.' : printable(text)}
    </p>
  )
}
