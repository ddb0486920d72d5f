// A trace travels in headers: from the request into the outbox, with the record through the topic, and from job to job.

import { tracingChannel } from 'node:diagnostics_channel'
import {
  context,
  propagation,
  ROOT_CONTEXT,
  SpanKind,
  type SpanOptions,
  SpanStatusCode,
  trace,
} from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-http'
import { resourceFromAttributes } from '@opentelemetry/resources'
import { BatchSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace'
import type { AttemptTrace, SendTrace } from 'dmq-queue'

type Headers = Readonly<Record<string, unknown>>

const hasCollector = process.env.OTEL_EXPORTER_OTLP_ENDPOINT !== undefined
export const tracerProvider = new TracerProvider({
  resource: resourceFromAttributes({ 'service.name': 'shop' }),
  spanProcessors: hasCollector ? [new BatchSpanProcessor({ exporter: new OTLPTraceExporter() })] : [],
})
context.setGlobalContextManager(new AsyncLocalStorageContextManager())
propagation.setGlobalPropagator(new W3CTraceContextPropagator())
trace.setGlobalTracerProvider(tracerProvider)
const tracer = trace.getTracer('shop')

/** Returns the headers with which the current trace goes on elsewhere. */
export function traceHeaders(): Record<string, string> {
  const headers = {}
  propagation.inject(context.active(), headers)
  return headers
}

/** Runs the work in a span, which continues the trace of these headers. */
export function inSpan<Result>(
  name: string,
  options: SpanOptions,
  headers: Headers,
  work: () => Result,
): Promise<Result> {
  return tracer.startActiveSpan(name, options, propagation.extract(ROOT_CONTEXT, headers), async span => {
    try {
      return await work()
    } catch (error) {
      span.setAttribute('error.type', error instanceof Error ? error.name : '_OTHER')
      span.setStatus({ code: SpanStatusCode.ERROR, message: String(error) })
      throw error
    } finally {
      span.end()
    }
  })
}

/** Does the same for a job or a record, with the attributes that OpenTelemetry gives messages. */
export function inProcessSpan<Result>(
  system: 'dmq' | 'kafka',
  destination: string,
  headers: Headers,
  work: () => Result,
): Promise<Result> {
  const attributes = {
    'messaging.system': system,
    'messaging.operation.name': 'process',
    'messaging.operation.type': 'process',
    'messaging.destination.name': destination,
  }
  return inSpan(`process ${destination}`, { kind: SpanKind.CONSUMER, attributes }, headers, work)
}

tracingChannel('dmq.queue.send').start.subscribe(message => {
  for (const { headers } of (message as SendTrace).jobs)
    if (headers.traceparent === undefined) Object.assign(headers, traceHeaders())
})

tracingChannel('dmq.queue.attempt').start.subscribe(message => {
  const attempt = message as AttemptTrace
  const { handler } = attempt
  attempt.handler = job => inProcessSpan('dmq', job.queue, job.headers, () => handler(job))
})
