import { tracingChannel } from 'node:diagnostics_channel'
import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import { WaitFor } from './handler-errors.ts'
import { listed } from './job-lines.ts'
import type { AttemptTrace, Handler, Job, SendTrace } from './types.ts'

const sends = tracingChannel<object, SendTrace>('dmq.queue.send')
const attempts = tracingChannel<object, AttemptTrace>('dmq.queue.attempt')

/** Runs a send. Subscribers get copies of the headers, and `send` gets the jobs with what they have added. */
export function traceSend<
  Sent extends SendTrace['jobs'][number] & { readonly descendants?: readonly Descendant[] },
  T,
>(queue: string, jobs: readonly Sent[], send: (jobs: readonly Sent[]) => Promise<T>): Promise<T> {
  if (!sends.hasSubscribers) return send(jobs)
  const shown = jobs.map(({ id, headers }) => ({ id, headers: { ...headers } }))
  const below = jobs.map(({ descendants = [] }) => descendants.map(shownChild))
  const traced = (job: Sent, i: number): Sent => ({
    ...job,
    headers: shown[i]!.headers,
    ...(job.descendants && { descendants: withHeaders(job.descendants, below[i]!) }),
  })
  return sends.tracePromise(async () => send(jobs.map(traced)), { queue, jobs: [...shown, ...below.flat()] })
}

/** The same for the children that a handler adds. */
export function traceChildren<T>(
  queue: string,
  all: Descendant[],
  send: (all: Descendant[]) => Promise<T>,
): Promise<T> {
  if (all.length === 0 || !sends.hasSubscribers) return send(all)
  const jobs = all.map(shownChild)
  return sends.tracePromise(async () => send(withHeaders(all, jobs)), { queue, jobs })
}

function shownChild({ id, queue, headers = [] }: Descendant): SendTrace['jobs'][number] {
  return { id, queue, headers: Object.fromEntries(headers.map(({ name, value }) => [name, value as string])) }
}

function withHeaders(all: readonly Descendant[], shown: SendTrace['jobs']): Descendant[] {
  return all.map((child, i) => ({ ...child, headers: listed(shown[i]!.headers) }))
}

/**
 * `waitFor` begins to add the children of a `WaitFor`. It is called within the subscriber's context, so they belong to the attempt's trace.
 * `suspension` resolves when the handler waits, and so will never return.
 */
export function traceAttempt<Value>(
  job: Job<Value>,
  handler: Handler<Value>,
  waitFor: (thrown: WaitFor) => Promise<unknown>,
  suspension: () => Promise<void>,
): unknown {
  if (!attempts.hasSubscribers) return handler(job)
  let waiting: WaitFor | undefined
  const own: Handler<unknown> = async given => {
    try {
      return await Promise.race([suspension(), handler(given as Job<Value>)])
    } catch (thrown) {
      if (!(thrown instanceof WaitFor)) throw thrown
      waiting = thrown
      return void (await waitFor(thrown))
    }
  }
  const trace = { job, handler: own }
  return attempts
    .tracePromise(async () => trace.handler(job), trace)
    .then(result => (waiting === undefined ? result : Promise.reject(waiting)))
}
