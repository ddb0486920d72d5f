import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { test } from 'node:test'
import { frameOf, SEND_PLAINLY } from 'dmq-wire/rest/call-frames'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import { ServedStream } from '../../../../src/shared/rest/stream/served-stream.ts'
import { UnfinishedFrames } from '../../../../src/shared/rest/stream/unfinished-frames.ts'
import { until } from '../../../harness/until.ts'

test('stream: is not read while its client reads no responses, and answers every call afterwards', async t => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1').pause()
  const [served] = (await once(server, 'connection')) as [Socket]
  t.after(() => {
    for (const socket of [client, served]) socket.destroy()
    server.close()
  })
  const parts = {
    clock: nodeClock,
    endpoints: new Map(),
    unfinished: new UnfinishedFrames(),
    metadataVersion: () => 0,
    onBug: assert.ifError,
  }
  new ServedStream(served, Buffer.alloc(0), { caller: null as never, holds: () => true }, parts)

  const calls = Buffer.concat(Array(20_000).fill(frameOf([0, 'none', '/'])))
  let sent = 0
  const isStuck = () => served.isPaused() && served.writableNeedDrain
  while (!isStuck()) {
    assert.ok(served.writableLength < 2 ** 20, 'the node keeps responses without end')
    client.write(calls)
    sent += 20_000
    await until('the calls are read', async () => isStuck() || served.bytesRead === client.bytesWritten)
  }
  assert.ok(served.writableLength < 2 * served.writableHighWaterMark, `${served.writableLength} bytes wait`)

  client.resume()
  const expected = sent * frameOf([0, SEND_PLAINLY, {}]).length
  await until('all calls are answered', async () => client.bytesRead === expected)
})
