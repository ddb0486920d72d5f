import assert from 'node:assert/strict'
import { test } from 'node:test'
import { context, propagation, SpanStatusCode, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace'
import { startCluster } from 'dmq/testing'
import { connect } from 'dmq-queue'
import './tracing.js'

const exporter = new InMemorySpanExporter()
const provider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] })
context.setGlobalContextManager(new AsyncLocalStorageContextManager())
propagation.setGlobalPropagator(new W3CTraceContextPropagator())
trace.setGlobalTracerProvider(provider)
const tracer = trace.getTracer('shop')

test('a trace leads from the request to each attempt, and into its handler', async t => {
  const cluster = await startCluster({ queues: { emails: { backoff: 'off' } } })
  const connection = connect({ urls: cluster.urls })
  t.after(() => connection.close().then(() => cluster.stop()))
  const emails = connection.queue('emails')
  emails.work(
    async ({ attempt }) => {
      if (attempt === 1) throw new Error('mailbox full')
      await null
      tracer.startSpan('smtp').end()
    },
    { onError() {} },
  )
  await tracer.startActiveSpan('sign up', span =>
    emails.send({ to: 'ada@example.com' }).finally(() => span.end()),
  )
  await cluster.drained('emails')
  await provider.forceFlush()

  const spans = exporter.getFinishedSpans()
  const pathOf = span => {
    const parent = spans.find(one => one.spanContext().spanId === span.parentSpanContext?.spanId)
    return parent ? `${pathOf(parent)} > ${span.name}` : span.name
  }
  assert.deepEqual(
    spans.map(span => pathOf(span) + (span.status.code === SpanStatusCode.ERROR ? ' fails' : '')).sort(),
    [
      'sign up',
      'sign up > send emails',
      'sign up > send emails > process emails',
      'sign up > send emails > process emails > smtp',
      'sign up > send emails > process emails fails',
    ],
  )
  const failed = spans.find(span => span.status.code === SpanStatusCode.ERROR).attributes
  assert.deepEqual([failed['messaging.operation.name'], failed['error.type']], ['process', 'Error'])

  const traceId = 'a'.repeat(32)
  await emails.send({}, { headers: { traceparent: `00-${traceId}-${'b'.repeat(16)}-01` } })
  await cluster.drained('emails')
  await provider.forceFlush()
  assert.equal(
    exporter
      .getFinishedSpans()
      .findLast(({ name }) => name === 'smtp')
      .spanContext().traceId,
    traceId,
  )
})
