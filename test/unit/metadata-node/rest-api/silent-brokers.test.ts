import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { RestRequest } from 'dmq-wire/rest/request'
import { requestOf } from 'dmq-wire/rest/request'
import { askStorage } from '../../../../src/metadata-node/node/storage-requests.ts'
import { handleListGroups } from '../../../../src/metadata-node/rest-api/clients/consumer-groups.ts'
import type { Context } from '../../../../src/metadata-node/rest-api/context.ts'
import { ClusterKey } from '../../../../src/shared/io/cluster-key.ts'
import type { HttpRequest } from '../../../../src/shared/io/http-client.ts'
import * as routes from '../../../../src/shared/protocol/rest/routes.ts'
import { Machine } from '../../shared/metadata/machine.ts'
import { OPEN_SECURITY, STRANGER } from '../../shared/security/scene.ts'
import { FakeClock } from '../consensus/fake-clock.ts'

test('a broker that does not answer holds up no list, and is named in it', async () => {
  const { image } = new Machine().withBrokers(1, 2, 3)
  const group = { groupId: 'billing', state: 'Stable', protocolType: 'consumer', members: 1, coordinator: 2 }
  const silentPort = image.broker(3)!.port
  const send = async ({ url }: HttpRequest) => {
    if (new URL(url).port === `${silentPort}`) throw new Error('no answer')
    return {
      status: 200,
      headers: {},
      body: { groups: url.includes(`:${image.broker(2)!.port}`) ? [group] : [] },
    }
  }
  const parts = {
    metadata: { image },
    http: { send },
    security: OPEN_SECURITY,
    clock: new FakeClock(),
    key: new ClusterKey('k'.repeat(16)),
  }
  const answer = await handleListGroups.handle(parts as unknown as Context, { caller: STRANGER } as never)
  assert.deepEqual(answer, { groups: [group], silent: [3] })
})

test('a write that a broker has not answered is not told as one to repeat, unless it was never sent', async () => {
  const { image } = new Machine().withBrokers(1)
  const codeAfter = (code: string, request: RestRequest): Promise<unknown> => {
    const http = { send: () => Promise.reject(Object.assign(new Error(code), { code })) }
    const parts = { metadata: { image }, http, clock: new FakeClock(), key: new ClusterKey('k'.repeat(16)) }
    return askStorage(parts as unknown as Context, 1, request).catch(error => error.code)
  }
  const params = { groupId: 'billing' }
  const write = requestOf(routes.commitForGroup, { params, body: { offsets: [] } })
  const read = requestOf(routes.describeCoordinatedGroup, { params })
  assert.equal(await codeAfter('ECONNRESET', write), 'COMMIT_TIMEOUT')
  assert.equal(await codeAfter('ECONNREFUSED', write), 'COORDINATOR_NOT_AVAILABLE')
  assert.equal(await codeAfter('ECONNRESET', read), 'COORDINATOR_NOT_AVAILABLE')
})
