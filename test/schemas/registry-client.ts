import assert from 'node:assert/strict'
import type { Cluster } from '../../src/testing/types.ts'
import { ask } from '../harness/http.ts'

export const order = (...fields: object[]) => ({
  type: 'record',
  name: 'Order',
  fields: [{ name: 'id', type: 'long' }, ...fields],
})
export const optional = (name: string) => ({ name, type: ['null', 'string'], default: null })

/** Confluent's API at one node. */
export function registryAt(url: string, headers: Record<string, string> = {}) {
  const send = (method: string, path: string, body?: unknown) => ask(method, `${url}${path}`, body, headers)
  const bodyOf = (schema: unknown, more: object = {}) => ({
    schema: typeof schema === 'string' ? schema : JSON.stringify(schema),
    ...more,
  })
  const ok = async (method: string, path: string, body?: unknown): Promise<any> => {
    const answer = await send(method, path, body)
    assert.equal(answer.status, 200, `${method} ${path}: ${JSON.stringify(answer.body)}`)
    return answer.body
  }
  return {
    url,
    send,
    ok,
    bodyOf,
    get: (path: string) => ok('GET', path),
    register: (subject: string, schema: unknown, more?: object) =>
      ok('POST', `/subjects/${subject}/versions`, bodyOf(schema, more)),
    /** Resolves with the message. */
    async refused(code: number, method: string, path: string, body?: unknown): Promise<string> {
      const answer = await send(method, path, body)
      assert.deepEqual(
        [answer.body?.error_code, `${answer.status}`],
        [code, `${code}`.slice(0, 3)],
        `${method} ${path}: ${JSON.stringify(answer.body)}`,
      )
      return answer.body.message
    },
  }
}
export type RegistryClient = ReturnType<typeof registryAt>

/** Returns a client for each broker, by its id. */
export async function registriesOf(
  cluster: Pick<Cluster, 'schemaRegistryUrl'>,
  headers: Record<string, string> = {},
): Promise<Map<number, RegistryClient>> {
  const { brokers } = await registryAt(cluster.schemaRegistryUrl, headers).get('/api/v1/metadata/brokers')
  return new Map(
    brokers.map(({ brokerId, host, port }: any) => [brokerId, registryAt(`http://${host}:${port}`)]),
  )
}

/** Returns an {@link order} without further fields, as a serializer writes it. `orderId` is below 64. */
export function framed(id: number, orderId = 1): Buffer {
  return Buffer.of(0, id >> 24, id >> 16, id >> 8, id, 2 * orderId)
}
