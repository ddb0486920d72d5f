import { tracingChannel } from 'node:diagnostics_channel'
import { context, propagation, ROOT_CONTEXT, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'

const tracer = trace.getTracer('dmq-queue')
const spans = new WeakMap()

/** Gives each call that a channel tells of a span, from `start` until the call has settled. */
function watch(channel, start) {
  tracingChannel(channel).subscribe({
    start: message => spans.set(message, start(message)),
    error(message) {
      spans.get(message).recordException(message.error)
      spans.get(message).setAttribute('error.type', message.error?.code ?? message.error?.name ?? '_OTHER')
      spans.get(message).setStatus({ code: SpanStatusCode.ERROR })
    },
    asyncEnd: message => spans.get(message).end(),
  })
}

const attributesOf = (operation, queue) => ({
  'messaging.system': 'dmq',
  'messaging.operation.name': operation,
  'messaging.operation.type': operation,
  'messaging.destination.name': queue,
})

watch('dmq.queue.send', ({ queue, jobs }) => {
  const attributes = attributesOf('send', queue)
  const span = tracer.startSpan(`send ${queue}`, { kind: SpanKind.PRODUCER, attributes })
  // A job that brings its trace along, such as from an outbox, keeps it.
  for (const { headers } of jobs)
    if (headers.traceparent === undefined) propagation.inject(trace.setSpan(context.active(), span), headers)
  return span
})

watch('dmq.queue.attempt', message => {
  const { job, handler } = message
  const sender = propagation.extract(ROOT_CONTEXT, job.headers)
  const attributes = { ...attributesOf('process', job.queue), 'messaging.message.id': job.id }
  const span = tracer.startSpan(`process ${job.queue}`, { kind: SpanKind.CONSUMER, attributes }, sender)
  message.handler = context.bind(trace.setSpan(sender, span), handler)
  return span
})
