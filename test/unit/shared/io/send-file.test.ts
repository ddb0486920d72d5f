import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { describe, test } from 'node:test'
import { FileRange } from '../../../../src/shared/base/file-range.ts'
import { canSendFiles, sendPieces } from '../../../../src/shared/io/send-file.ts'

const CONTENT = readFileSync(import.meta.filename)
/** More than the calls that koffi takes at once. */
const CROWD = 300

type Ends = { readonly client: Socket; readonly server: Socket }

async function connections(count: number): Promise<Ends[]> {
  const listener = createServer().listen(0, '127.0.0.1')
  await once(listener, 'listening')
  const all: Ends[] = []
  while (all.length < count) {
    const client = connect((listener.address() as AddressInfo).port, '127.0.0.1')
    const [server] = await once(listener, 'connection')
    all.push({ client, server })
  }
  listener.close()
  return all
}

describe('sendfile', { skip: !canSendFiles() }, () => {
  test('a crowd of connections gets whole answers at the same moment', async () => {
    await using file = await open(import.meta.filename)
    const all = await connections(CROWD)
    const range = new FileRange(file.fd, 0, CONTENT.length)
    await Promise.all(all.map(({ server }) => sendPieces(server, [range]).finally(() => server.end())))
    for (const { client } of all) assert.ok(CONTENT.equals(await buffer(client)))
  })

  test('rejects for a file that is too short, and not for a connection that has ended', async () => {
    await using file = await open(import.meta.filename)
    const [{ client, server }] = (await connections(1)) as [Ends]
    const range = new FileRange(file.fd, 0, CONTENT.length + 1)
    await assert.rejects(sendPieces(server, [range]), /shorter/)
    for (const socket of [server, client]) socket.destroy()
    await sendPieces(server, [range])
  })
})
