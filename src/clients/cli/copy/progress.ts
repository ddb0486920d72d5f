import { createServer, type Server } from 'node:http'
import { counted } from 'dmq-wire/base/counted'
import { FatalError, messageOf } from 'dmq-wire/base/errors'
import { plainHost } from 'dmq-wire/base/node-address'
import { durationText } from '../../../shared/base/duration.ts'
import { Exposition, type Metric } from '../../../shared/base/exposition.ts'
import { sizeText } from '../../../shared/base/size-text.ts'
import { HTTP_SOCKETS, listenAtAll } from '../../../shared/io/listen.ts'
import type { Copy } from '../../copy/copy.ts'

const TELL_MS = 1_000
const ERASE = '\r\u001b[K'

/** `lag`: offsets that are still to be copied. `lagMs`: the age of the newest copied record of a partition that is behind, at most. */
export function progressOf({ totals, partitions, faults }: Copy) {
  const behind = partitions.filter(({ lag, fault }) => lag > 0 && fault === null)
  const lagMs = behind.reduce(
    (most, { newest }) => Math.max(most, newest === null ? 0 : Date.now() - newest),
    0,
  )
  return { ...totals, lag: behind.reduce((sum, { lag }) => sum + lag, 0), lagMs, stopped: faults.length }
}

/** Keeps one line on a terminal up to date. Elsewhere it prints a line only when asked to. */
export class ProgressLine {
  readonly #timer: NodeJS.Timeout | undefined
  readonly #copy: Copy
  #logged = ''

  constructor(copy: Copy) {
    this.#copy = copy
    if (!process.stderr.isTTY) return
    let before = progressOf(copy)
    this.#timer = setInterval(() => {
      const now = progressOf(copy)
      const records = now.records - before.records
      const left =
        records > 0 && now.lag > 0
          ? `, about ${durationText(TELL_MS * Math.ceil(now.lag / records))} left`
          : ''
      process.stderr.write(
        `${ERASE}${sizeText(now.bytes)}, ${sizeText(now.bytes - before.bytes)}/s, ${counted(now.lag, 'record')} behind${left}`,
      )
      before = now
    }, TELL_MS).unref()
  }

  /** Without a terminal, prints the progress if it has changed. */
  log(): void {
    if (this.#timer !== undefined) return
    const { records, bytes, lag } = progressOf(this.#copy)
    const line = `dmq: ${counted(records, 'record')} (${sizeText(bytes)}) so far, ${counted(lag, 'record')} behind\n`
    if (line !== this.#logged) process.stderr.write(line)
    this.#logged = line
  }

  /** Makes space for another line. */
  hide(): void {
    if (this.#timer !== undefined) process.stderr.write(ERASE)
  }

  end(): void {
    this.hide()
    clearInterval(this.#timer)
  }
}

/** Serves `/metrics` for Prometheus. `lookedAt`: when a round last got through, in epoch milliseconds. */
export async function serveMetrics(
  copy: Copy,
  { hostname, port }: URL,
  lookedAt: () => number,
): Promise<Server> {
  const metrics = new Exposition()
  const now = metrics.once(() => progressOf(copy))
  const metric = (name: string, help: string): Metric => ({ name: `dmq_copy_${name}`, help })
  metrics.counter(metric('records_total', 'Records that this run has copied.'), () => now().records)
  metrics.counter(metric('bytes_total', 'Their bytes.'), () => now().bytes)
  metrics.gauge(
    metric('lag_records', 'Offsets that were still to be copied at the last look.'),
    () => now().lag,
  )
  metrics.gauge(
    metric('lag_seconds', 'Age of the newest copied record of a partition that is behind, at most.'),
    () => now().lagMs / 1_000,
  )
  metrics.gauge(metric('stopped', 'Topics and partitions that are copied no further.'), () => now().stopped)
  metrics.gauge(
    metric('last_round_timestamp_seconds', 'When a round of copying last got through.'),
    () => lookedAt() / 1_000,
  )
  const server = createServer(({ url }, response) => {
    if (url !== '/metrics') return void response.writeHead(404).end()
    response.writeHead(200, { 'content-type': metrics.contentType }).end([...metrics.lines()].join(''))
  })
  await listenAtAll(
    server,
    { host: plainHost(hostname), port: Number(port) },
    { sockets: HTTP_SOCKETS },
  ).catch(error => {
    throw new FatalError(`--metrics: ${messageOf(error)}`)
  })
  return server
}
