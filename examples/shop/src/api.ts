import { once } from 'node:events'
import { Readable } from 'node:stream'
import { SpanKind } from '@opentelemetry/api'
import Fastify from 'fastify'
import { config } from './config.ts'
import { inTransaction } from './database.ts'
import type { Decision } from './jobs/refund.ts'
import { findOrder, type NewOrder, payOrder, placeOrder } from './orders.ts'
import { orderExports, refunds } from './queues.ts'
import { centsByStatus } from './sales.ts'
import { inSpan } from './tracing.ts'

type ById = { Params: { id: string } }

/** Names become parts of job ids and of CSV lines, so they have no dots and no commas. */
const name = { type: 'string', pattern: '^\\w[\\w-]{0,63}$' }
const params = { type: 'object', properties: { id: name } }
const body = {
  type: 'object',
  required: ['customer', 'email', 'cents'],
  properties: {
    customer: name,
    email: { type: 'string', format: 'email', maxLength: 254 },
    cents: { type: 'integer', minimum: 1, maximum: 1_000_000_000 },
  },
}
const decision = { type: 'object', required: ['approved'], properties: { approved: { type: 'boolean' } } }

export async function runApi(signal: AbortSignal): Promise<void> {
  const app = Fastify({ logger: { level: 'error' } })
  app.addHook('onRoute', route => {
    const { handler, method, url } = route
    route.handler = (request, reply) =>
      inSpan(`${method} ${url}`, { kind: SpanKind.SERVER }, request.headers, () =>
        handler.call(app, request, reply),
      )
  })

  // The client chooses the id, so it can repeat a request whose response was lost.
  app.put<ById & { Body: Omit<NewOrder, 'id'> }>(
    '/orders/:id',
    { schema: { params, body } },
    async request => {
      const { id } = request.params
      const { customer, email, cents } = request.body
      await inTransaction(transaction => placeOrder(transaction, { id, customer, email, cents }))
      const order = (await findOrder(id))!
      if (order.customer === customer && order.email === email && order.cents === cents) return order
      throw httpError(409, `another order has the id ${id}; choose a new id`)
    },
  )

  app.post<ById>('/orders/:id/pay', { schema: { params } }, async ({ params: { id } }) => {
    await inTransaction(transaction => payOrder(transaction, id))
    return found(await findOrder(id), `order ${id}`)
  })

  app.get<ById>('/orders/:id', { schema: { params } }, async ({ params: { id } }) =>
    found(await findOrder(id), `order ${id}`),
  )

  app.post<ById>('/orders/:id/refund', { schema: { params } }, async ({ params: { id } }) => {
    const order = found(await findOrder(id), `order ${id}`)
    if (order.status === 'placed') throw httpError(409, `the order ${id} is not paid`)
    return { id: await refunds.send(order, { id, unique: '365d' }) }
  })

  app.put<ById & { Body: Decision }>(
    '/refunds/:id/decision',
    { schema: { params, body: decision } },
    async request => {
      const { runId, phase } = found(await refunds.job(request.params.id), `refund ${request.params.id}`)
      if (phase === 'completed') throw httpError(409, 'the refund is over')
      await refunds.sendSignal({ runId: runId! }, 'decision', request.body)
      return request.body
    },
  )

  // A line of JSON for each change, until the refund is over, its client has left, or the shop stops.
  app.get<ById>('/refunds/:id', { schema: { params } }, async ({ params: { id } }, reply) => {
    const left = new AbortController()
    reply.raw.once('close', () => left.abort())
    const states = Readable.from(refunds.watch(id, { signal: AbortSignal.any([signal, left.signal]) }))
    return reply
      .type('application/x-ndjson')
      .send(states.map(({ phase, waitsFor, result }) => `${JSON.stringify({ phase, waitsFor, result })}\n`))
  })

  app.get('/sales', centsByStatus)

  // No row is written with this job, so it needs no outbox.
  app.post('/exports', async () => ({ id: await orderExports.send(null) }))

  app.get<ById>('/exports/:id', { schema: { params } }, async ({ params: { id } }) => {
    const { phase, result, reason } = found(await orderExports.job(id), `export ${id}`)
    return { phase, result, reason }
  })

  console.log(`the shop listens at ${await app.listen({ host: config.host, port: config.port })}`)
  if (!signal.aborted) await once(signal, 'abort')
  await app.close()
}

function found<Value>(value: Value | null | undefined, what: string): Value {
  if (value === null || value === undefined) throw httpError(404, `there is no ${what}`)
  return value
}

function httpError(statusCode: number, message: string): Error {
  return Object.assign(new Error(message), { statusCode })
}
