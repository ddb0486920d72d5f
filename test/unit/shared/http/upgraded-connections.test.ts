import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect } from 'node:net'
import { test } from 'node:test'
import { createApp } from '../../../../src/shared/http/app.ts'
import { OwnHosts } from '../../../../src/shared/http/own-hosts.ts'
import { RequestMeasures } from '../../../../src/shared/http/request-measures.ts'

test('a server that closes ends the connections that were upgraded before, and while it closes', async () => {
  const app = await createApp({
    title: 'test',
    version: '1',
    requests: new RequestMeasures(),
    ownHosts: new OwnHosts([]),
    upgradePaths: ['/session'],
    metadataVersion: () => 1,
    onCrowd: () => {},
    onBug: error => assert.fail(error as Error),
  })
  const closings: Promise<unknown>[] = []
  const upgrade = async () => {
    const client = connect((app.server.address() as AddressInfo).port, '127.0.0.1')
    closings.push(once(client.resume(), 'close'))
    client.write('GET /session HTTP/1.1\r\nHost: here\r\nConnection: Upgrade\r\nUpgrade: test\r\n\r\n')
    await once(app.server, 'upgrade')
  }
  app.addHook('preClose', upgrade)
  await app.listen({ port: 0, host: '127.0.0.1' })

  await upgrade()
  await app.close()
  assert.equal((await Promise.all(closings)).length, 2)
})
