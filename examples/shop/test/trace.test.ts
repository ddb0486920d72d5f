import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import Fastify from 'fastify'
import { changes, newOrder, patiently, startScene, until } from './scene.ts'

type Span = { name: string; traceId: string; spanId: string; parentSpanId?: string }
type Traces = { resourceSpans: { scopeSpans: { spans: Span[] }[] }[] }

const spans: Span[] = []
const collector = Fastify({ forceCloseConnections: true })
collector.post<{ Body: Traces }>('/v1/traces', async ({ body }) => {
  spans.push(...body.resourceSpans.flatMap(({ scopeSpans }) => scopeSpans.flatMap(scope => scope.spans)))
  changes.emit('change')
  return {}
})
after(() => collector.close())
const scene = await startScene(
  {},
  { OTEL_EXPORTER_OTLP_ENDPOINT: await collector.listen({ host: '127.0.0.1', port: 0 }) },
)

function pathOf({ name, traceId, parentSpanId }: Span): string {
  const parent = spans.find(span => span.traceId === traceId && span.spanId === parentSpanId)
  return parent === undefined ? name : `${pathOf(parent)} > ${name}`
}

test('one trace leads from the request through the outbox and the topic to the last job', async () => {
  const shop = scene.start('relay worker sales')
  await scene.place(newOrder('o-1'))
  await scene.pay('o-1')
  await scene.mailed('o-1', 'shipped')
  await scene.drained()
  await scene.cluster.consumed('sales', patiently)
  await shop.stop()

  const request = 'POST /orders/:id/pay'
  await until('the span of the request arrives', () => spans.some(span => span.name === request))
  const shipment = `${request} > process shipments`
  const causedBy = (change: string) => [
    change,
    `${change} > process orders`,
    `${change} > process mails`,
    `${change} > process webhooks`,
  ]
  assert.deepEqual(
    new Set(spans.map(pathOf).filter(path => path.startsWith(request))),
    new Set([...causedBy(request), ...causedBy(shipment)]),
  )
})
