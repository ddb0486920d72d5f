import { present } from './assert.ts'
import type { Histogram } from './histogram.ts'

export type Labels = Readonly<Record<string, string | number>>

/** Names the metric and says what it is; `docs/reference/metrics.md` has the same words. */
export type Metric = { readonly name: string; readonly help: string; readonly labels?: readonly string[] }

/** Tells one value of a metric. */
export type Tell = (value: number, labels?: Labels) => void

/** Writes a line of a metric; some have several, with names of their own. */
type Write = (suffix: string, labels: Labels, value: number, bound?: string) => void

type Sample = Parameters<Write>

/**
 * Metrics of this process, in the text format of Prometheus. The modules keep plain numbers. Each metric here has a function that reads them,
 * and it is called when somebody scrapes. All numbers of one scrape are read in one turn of the loop. Their text is made as it is sent.
 */
export class Exposition {
  readonly contentType = 'text/plain; version=0.0.4; charset=utf-8'
  /** Each reads the numbers of one metric at once, and makes its lines later. */
  readonly #metrics: (() => Iterable<string>)[] = []
  #scrape = 0

  /** A value that goes up and down; null: there is none now. */
  gauge(metric: Metric, read: () => number | null): void {
    this.gauges(metric, tell => {
      const value = read()
      if (value !== null) tell(value)
    })
  }

  /** Takes several values, one for each set of labels. A value that is not told again is gone. */
  gauges(metric: Metric, read: (tell: Tell) => void): void {
    this.#add(metric, 'gauge', write => read((value, labels = {}) => write('', labels, value)))
  }

  /** A count that only grows. */
  counter(metric: Metric, read: () => number): void {
    this.counters(metric, tell => tell(read()))
  }

  counters(metric: Metric, read: (tell: Tell) => void): void {
    this.#add(metric, 'counter', write => read((value, labels = {}) => write('', labels, value)))
  }

  /** Takes a histogram of milliseconds. Prometheus is told seconds. */
  latency(metric: Metric, histogram: Histogram): void {
    this.latencies(metric, tell => tell(histogram, {}))
  }

  latencies(metric: Metric, read: (tell: (histogram: Histogram, labels: Labels) => void) => void): void {
    this.#add(metric, 'histogram', write =>
      read((histogram, labels) => writeInSeconds(histogram, labels, write)),
    )
  }

  #add(metric: Metric, type: string, read: (write: Write) => void): void {
    this.#metrics.push(() => {
      const samples: Sample[] = []
      read((...sample) => void samples.push(sample))
      return linesOf(metric, type, samples)
    })
  }

  /** Returns a function that reads a value once in every scrape, however many metrics ask for it. */
  once<T>(read: () => T): () => T {
    let known: { scrape: number; value: T } | null = null
    return () => {
      if (known?.scrape !== this.#scrape) known = { scrape: this.#scrape, value: read() }
      return known.value
    }
  }

  *lines(): Generator<string> {
    this.#scrape += 1
    for (const lines of this.#metrics.map(read => read())) yield* lines
  }
}

function* linesOf(
  { name, help, labels: names = [] }: Metric,
  type: string,
  samples: readonly Sample[],
): Generator<string> {
  yield `# HELP ${name} ${escaped(help)}\n# TYPE ${name} ${type}\n`

  for (const [suffix, labels, value, bound] of samples) {
    const pairs = names.map(label => `${label}="${labelText(present(labels[label], label))}"`)
    if (bound !== undefined) pairs.push(`le="${bound}"`)
    yield `${name}${suffix}${pairs.length === 0 ? '' : `{${pairs.join()}}`} ${numberText(value)}\n`
  }
}

/** Writes a histogram. Prometheus counts in each bucket what the smaller ones hold as well. */
function writeInSeconds({ bounds, counts, sum }: Histogram, labels: Labels, write: Write): void {
  let count = 0
  for (const [at, inBucket] of counts.entries()) {
    count += inBucket
    // 0.1 ms is 0.0001 s, and not 0.00010000000000000002.
    const bound = at < bounds.length ? String(Number((bounds[at]! / 1_000).toPrecision(12))) : '+Inf'
    write('_bucket', labels, count, bound)
  }
  write('_sum', labels, sum / 1_000)
  write('_count', labels, count)
}

function escaped(text: string): string {
  return text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')
}

function labelText(value: string | number): string {
  return escaped(String(value)).replaceAll('"', '\\"')
}

function numberText(value: number): string {
  return String(value).replace('Infinity', 'Inf').replace(/^Inf/, '+Inf')
}
