import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { typedRequest } from '../api/client.ts'
import { useRead } from '../api/use-read.ts'
import { hrefWith, type Query, useQuery } from '../state/route.ts'
import { zone } from '../state/settings.ts'
import { useStore } from '../state/store.ts'
import { byteRate, count, rate, size, span } from '../text/numbers.ts'
import { dateText } from '../text/times.ts'
import { Time } from './basics.tsx'

const WIDTH = 240
const HEIGHT = 56
const RANGES = { hour: 'Last hour', day: 'Last day' } as const
const TEXTS = {
  rate,
  readRate: byteRate,
  bytes: size,
  lag: count,
  lagMs: span,
  finishedRate: rate,
  failedRate: rate,
  waitMs: mean,
  runMs: mean,
}
type Kind = keyof typeof TEXTS

/** A time without jobs has no mean, which is not the same as an unknown one. */
function mean(ms: number | null | undefined): string {
  return ms == null ? '–' : ms >= 1_000 && ms < 10_000 ? `${(ms / 1_000).toFixed(1)} s` : span(ms)
}

/** Small charts of the last hour or day, with one cursor for all. `titles`: which to show. */
export function Charts({
  of,
  titles,
}: {
  readonly of: Query
  readonly titles: Readonly<Partial<Record<Kind, string>>>
}): VNode {
  const range = useQuery().range === 'day' ? 'day' : undefined
  const { data } = useRead(typedRequest(routes.showTrends, { query: { ...of, range } }))
  const [cursor, setCursor] = useState<number | null>(null)
  const times = data?.times ?? []
  return (
    <div class="charts">
      <nav class="ranges" aria-label="Range of the charts">
        {Object.entries(RANGES).map(([one, text]) => (
          <a
            key={one}
            href={hrefWith({ range: one === 'day' && one })}
            aria-current={one === (range ?? 'hour') ? 'true' : undefined}
          >
            {text}
          </a>
        ))}
      </nav>
      {(Object.entries(titles) as [Kind, string][]).map(([kind, title]) => (
        <Chart
          key={kind}
          {...{ title, times, cursor, setCursor }}
          values={data?.[kind] ?? []}
          text={TEXTS[kind]}
        />
      ))}
    </div>
  )
}

type ChartProps = {
  readonly title: string
  readonly times: readonly number[]
  readonly values: readonly (number | null)[]
  readonly text: (value: number | null | undefined) => string
  readonly cursor: number | null
  readonly setCursor: (point: number | null) => void
}

function Chart({ title, times, values, text, cursor, setCursor }: ChartProps): VNode {
  const chosenZone = useStore(zone)
  const first = times[0] ?? 0
  const last = times.at(-1) ?? 0
  const most = Math.max(0, ...values.map(value => value ?? 0))
  const x = (i: number): number => (WIDTH * (times[i]! - first)) / (last - first || 1)
  const y = (i: number): number => HEIGHT - 1 - ((HEIGHT - 3) * values[i]!) / (most || 1)
  // What is not known is a gap.
  const line = values
    .map((value, i) =>
      value === null ? '' : `${values[i - 1] == null ? 'M' : 'L'}${x(i).toFixed(1)} ${y(i).toFixed(1)}h0`,
    )
    .join('')
  const point = ({ offsetX, currentTarget }: PointerEvent): void => {
    const at = (WIDTH * offsetX) / (currentTarget as Element).clientWidth
    setCursor(times.reduce((best, _, i) => (Math.abs(x(i) - at) < Math.abs(x(best) - at) ? i : best), 0))
  }
  const chosen = cursor !== null && cursor < values.length ? cursor : null
  const clockOf = (time: number): string =>
    dateText(time, chosenZone).slice(11, last - first < 600_000 ? 19 : 16)
  const range = `${span(Math.max(1_000, last - first))}, at most ${text(most)}`
  return (
    <figure class="chart">
      <figcaption>
        <span>{title}</span> <b>{text(values.at(chosen ?? -1))}</b>
      </figcaption>
      <small class="axis-y" aria-hidden="true">
        <span>{most > 0 && text(most)}</span>
        <span>0</span>
      </small>
      <svg
        viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
        preserveAspectRatio="none"
        role="img"
        aria-label={`${title} in the last ${range}`}
        onPointerMove={point}
        onPointerLeave={() => setCursor(null)}
      >
        <path class="grid" d={`M0 2H${WIDTH}M0 ${HEIGHT / 2}H${WIDTH}`} />
        <path d={line} />
        {chosen !== null && <path class="cursor" d={`M${x(chosen)} 0V${HEIGHT}`} />}
      </svg>
      <small class="axis-x">
        {chosen !== null ? (
          <span>
            <b>{text(values[chosen])}</b> at <Time at={times[chosen]!} />
          </span>
        ) : line === '' ? (
          'nothing measured yet'
        ) : (
          <>
            <span>{last - first > 12 * 3_600_000 ? `${span(last - first)} ago` : clockOf(first)}</span>
            <span>{clockOf(last)}</span>
          </>
        )}
      </small>
    </figure>
  )
}
