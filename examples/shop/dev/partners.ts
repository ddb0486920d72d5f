// Stands in for the mail service, the customers' webhooks, the accounting, the carrier and the file store.

import { randomUUID } from 'node:crypto'
import Fastify from 'fastify'

/** `id`: what the partner has made, such as an invoice. It is the same for each call with one idempotency key. */
export type Call = { partner: string; key: string; id: string; body: Record<string, unknown> }

/** `decide` gives the status of each response. */
export async function startPartners(decide: (call: Call) => number | Promise<number>) {
  const ids = new Map<string, string>()
  const app = Fastify({ forceCloseConnections: true })
  app.post<{ Params: { partner: string }; Body: Call['body'] }>('/:partner', async (request, reply) => {
    const { partner } = request.params
    const key = String(request.headers['idempotency-key'])
    const id = ids.get(`${partner} ${key}`) ?? `${partner}-${randomUUID()}`
    ids.set(`${partner} ${key}`, id)
    const status = await decide({ partner, key, id, body: request.body })
    return reply.code(status).send(status === 200 ? { id } : 'refused')
  })
  return { url: await app.listen({ host: '127.0.0.1', port: 0 }), [Symbol.asyncDispose]: () => app.close() }
}
