import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FEATURES } from '../../../src/shared/metadata/features.ts'
import { assertError, settled, unchanged } from '../contract.ts'
import { at, cluster, controller, follower, write } from './shared-cluster.ts'

const NEWEST = FEATURES['metadata.version'].max

test('features: any node tells levels; raising one is for the controller, and checked', async () => {
  await settled(cluster.all)
  const [range] = (await at(follower, 'GET', '/features')).body.features
  assert.deepEqual(range, {
    feature: 'metadata.version',
    supported: { min: 1, max: NEWEST },
    finalized: NEWEST,
  })
  await unchanged(cluster.all, async () => {
    const raise = (level: unknown, more: object = {}) =>
      write('POST', '/features', { features: { 'metadata.version': level }, ...more })
    assert.equal((await raise(NEWEST, { validateOnly: true })).status, 200)
    for (const level of [NEWEST - 1, NEWEST + 1]) assertError(await raise(level), 'FEATURE_UPDATE_FAILED')
    assertError(await raise(String(NEWEST)), 'INVALID_REQUEST')
    assertError(await raise(NEWEST, { force: true }), 'INVALID_REQUEST')
    assertError(await write('POST', '/features', { features: { nothing: 1 } }), 'FEATURE_UPDATE_FAILED')
    assertError(await write('POST', '/features', { features: {} }), 'INVALID_REQUEST')
    const body = { features: { 'metadata.version': NEWEST } }
    assertError(await at(follower, 'POST', '/features', body), 'NOT_CONTROLLER')
  })
})

test('features: what is only to be checked is, whatever was written with that key', async () => {
  const headers = { 'idempotency-key': 'features' }
  const ask = (level: number, more: object = {}) =>
    at(controller, 'POST', '/features', { features: { 'metadata.version': level }, ...more }, headers)
  assert.equal((await ask(NEWEST)).status, 200)
  assertError(await ask(NEWEST + 1, { validateOnly: true }), 'FEATURE_UPDATE_FAILED')
  assertError(await ask(NEWEST + 1), 'IDEMPOTENCY_KEY_REUSED')
})
