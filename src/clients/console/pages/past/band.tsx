import { printable } from 'dmq-wire/base/printable'
import type { VNode } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { type Look, Time } from '../../parts/basics.tsx'
import { hrefWith } from '../../state/route.ts'
import type { Broker } from '../brokers/broker-table.tsx'
import type { Happening } from './happenings.ts'

const TOPICS_MAX = 20
const COLUMNS_PER_LABEL = 8
const LOOKS: Readonly<Record<string, Look>> = {
  ONLINE: 'SERVED',
  DRAINING: 'MOVING',
  SHUTTING_DOWN: 'AT_RISK',
  OFFLINE: 'BROKEN',
}

type Cell = { readonly isHit: boolean; readonly look: Look }
type Row = { readonly name: string; readonly cells: readonly Cell[] }
type Props = {
  readonly all: readonly Happening[]
  readonly by: string
  readonly brokers: readonly Broker[]
  /** Versions whose difference is shown. */
  readonly marked: readonly [number, number] | null
}

/**
 * The history as a band: a column for each change, and a row for each broker or topic. Columns are equally wide, because changes come in
 * bursts of milliseconds. The list below says the same in words, for keys and screen readers.
 */
export function Band({ all, by, brokers, marked }: Props): VNode {
  const element = useRef<HTMLDivElement>(null)
  useLayoutEffect(() => element.current?.scrollTo({ left: element.current.scrollWidth }), [all.at(-1)?.id])
  const quorum = {
    name: 'Quorum',
    cells: all.map(({ election }): Cell => ({ isHit: election !== undefined, look: 'SERVED' })),
  }
  const rows = [quorum, ...(by === 'topics' ? topicRows(all) : brokerRows(all, brokers))]
  const isMarked = ({ version }: Happening): boolean =>
    marked !== null && version > marked[0] && version <= marked[1]
  return (
    <div class="band" ref={element} aria-hidden="true" tabIndex={-1}>
      {rows.map(({ name, cells }) => (
        <div key={name} class="lane">
          <span class="name">{name}</span>
          {all.map((one, i) => (
            <a
              key={one.id}
              tabIndex={-1}
              href={one.entry === undefined ? one.address : hrefWith({ open: one.version })}
              title={printable(one.text)}
              class={`${cells[i]!.look}${isMarked(one) ? ' marked' : ''}`}
            >
              {cells[i]!.isHit ? '●' : ''}
            </a>
          ))}
        </div>
      ))}
      <div class="lane axis">
        <span class="name" />
        {all.map(({ id, time }, i) => (
          <span key={id}>
            {i % COLUMNS_PER_LABEL === 0 && (i === 0 || i + 4 < all.length) && <Time at={time} ms />}
          </span>
        ))}
      </div>
    </div>
  )
}

function brokerRows(all: readonly Happening[], brokers: readonly Broker[]): Row[] {
  const changes = all.flatMap(({ entry }) => entry?.statuses ?? [])
  const ids = [...new Set([...brokers, ...changes].map(({ brokerId }) => brokerId))].sort((a, b) => a - b)
  return ids.map(id => {
    const first = changes.find(({ brokerId }) => brokerId === id)
    const since = brokers.find(broker => broker.brokerId === id && broker.statusSince <= all.at(-1)!.time)
    let status = first === undefined ? since?.status : first.before
    const cells = all.map(({ entry }) => {
      const change = entry?.statuses?.find(({ brokerId }) => brokerId === id)
      if (change !== undefined) status = change.after
      // A broker that starts is fenced until it has caught up, and that is no trouble.
      if (change?.before === null && status === 'OFFLINE') status = null
      const isTouched = entry?.partitions.some(
        ({ before, after }) => before.leader !== after.leader && after.leader === id,
      )
      return {
        isHit: change !== undefined || entry?.brokers.includes(id) === true || isTouched === true,
        look: LOOKS[status ?? ''] ?? 'UNKNOWN',
      }
    })
    return { name: `Broker ${id}`, cells }
  })
}

function topicRows(all: readonly Happening[]): Row[] {
  const names = [...new Set(all.toReversed().flatMap(({ entry }) => entry?.topics ?? []))]
    .slice(0, TOPICS_MAX)
    .sort()
  return names.map(name => {
    const looks = new Map<number, Look>()
    const cells = all.map(({ entry }): Cell => {
      for (const { topic, partition, after } of entry?.partitions ?? [])
        if (topic === name)
          looks.set(
            partition,
            after.leader === null
              ? 'BROKEN'
              : after.isr.length < after.replicas.length
                ? 'AT_RISK'
                : 'SERVED',
          )
      const worst = (['BROKEN', 'AT_RISK'] as const).find(look => [...looks.values()].includes(look))
      return { isHit: entry?.topics.includes(name) === true, look: worst ?? 'SERVED' }
    })
    return { name, cells }
  })
}
