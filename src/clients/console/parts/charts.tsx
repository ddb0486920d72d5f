import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { typedRequest } from '../api/client.ts'
import { useRead } from '../api/use-read.ts'
import type { Query } from '../state/route.ts'
import { byteRate, count, rate, size, span } from '../text/numbers.ts'
import { Time } from './basics.tsx'

const WIDTH = 240
const HEIGHT = 40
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

/** Small charts of the last hour, with one cursor for all. `titles`: which to show. */
export function Charts({
  of,
  titles,
}: {
  readonly of: Query
  readonly titles: Readonly<Partial<Record<Kind, string>>>
}): VNode {
  const { data } = useRead(typedRequest(routes.showTrends, { query: of }))
  const [cursor, setCursor] = useState<number | null>(null)
  const times = data?.times ?? []
  return (
    <div class="charts">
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
  const range = `${span(Math.max(1_000, last - first))}, at most ${text(most)}`
  return (
    <figure class="chart">
      <figcaption>
        <span>{title}</span> <b>{text(values.at(chosen ?? -1))}</b>
      </figcaption>
      <svg
        viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
        preserveAspectRatio="none"
        role="img"
        aria-label={`${title} in the last ${range}`}
        onPointerMove={point}
        onPointerLeave={() => setCursor(null)}
      >
        <path d={line} />
        {chosen !== null && <path class="cursor" d={`M${x(chosen)} 0V${HEIGHT}`} />}
      </svg>
      <small>
        {chosen !== null ? (
          <Time at={times[chosen]!} />
        ) : line === '' ? (
          'nothing measured yet'
        ) : (
          `last ${range}`
        )}
      </small>
    </figure>
  )
}
