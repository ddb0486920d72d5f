import assert from 'node:assert/strict'
import { SCHEMAS_ARE_REGISTERED } from '../../../src/shared/metadata/features.ts'
import type { Scene, Subject } from './scene.ts'

const avro = (name: string, ...fields: object[]) => ({
  schema: JSON.stringify({ type: 'record', name, fields }),
})
const MONEY = avro('Money', { name: 'cents', type: 'long' })
const REFERENCES = [{ name: 'Money', subject: 'money', version: 1 }]
const SUM = { name: 'sum', type: 'Money' }

function register(scene: Scene, subject: string, schema: object): Promise<{ id: number }> {
  return scene.atStorage('POST', `/subjects/${subject}/versions`, schema)
}

/** Each format, a reference, two versions, a compatibility level, and a soft deletion. */
export const schemas: Subject = {
  name: 'schemas',
  since: SCHEMAS_ARE_REGISTERED,
  async write(scene) {
    await register(scene, 'money', MONEY)
    for (const fields of [[SUM], [SUM, { name: 'note', type: 'string', default: '' }]])
      await register(scene, 'orders-value', { ...avro('Order', ...fields), references: REFERENCES })
    const proto = 'syntax = "proto3"; message Click { string page = 1; }'
    await register(scene, 'clicks-value', { schemaType: 'PROTOBUF', schema: proto })
    await register(scene, 'deleted', { schemaType: 'JSON', schema: '{"type":"object"}' })
    await scene.atStorage('DELETE', '/subjects/deleted')
    await scene.atStorage('PUT', '/config/orders-value', { compatibility: 'FULL' })
  },
  read: async scene => ({
    subjects: await scene.atStorage('GET', '/subjects'),
    schemas: await scene.atStorage('GET', '/schemas?deleted=true'),
    config: await scene.atStorage('GET', '/config/orders-value'),
  }),
  async use(scene) {
    assert.equal((await register(scene, 'money', MONEY)).id, 1)
    assert.equal((await register(scene, 'new', avro('New'))).id, 6)
  },
}
