import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Duplex } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import type { Certificates } from 'dmq-wire/io/tls/certificates'
import { CertificateFolder } from '../../../../src/server/certificates/certificate-folder.ts'
import { FileRange } from '../../../../src/shared/base/file-range.ts'
import { pool } from '../../../../src/shared/base/memory-pool.ts'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import type { Handle } from '../../../../src/shared/io/request-client.ts'
import { RequestServer } from '../../../../src/shared/io/request-server.ts'
import { Chance } from '../../../harness/chance.ts'
import { until, within } from '../../../harness/until.ts'

const home = mkdtempSync(join(tmpdir(), 'dmq-tls-'))
after(() => rmSync(home, { recursive: true }))
const folder = await new CertificateFolder(home).addNodes(
  { name: 'node', hosts: [], nodes: [{ kind: 'storage', id: 101 }] },
  1,
  false,
)
const [key, cert, ca] = ['tls.key', 'tls.crt', 'ca.crt'].map(name => readFileSync(join(folder, name)))
pool.limits = { ...pool.limits, spoils: true }

/** Connects to a new server. The client's encrypted bytes leave in pieces of the sizes that `pieceBytes` returns. */
async function serve(handle: Handle, pieceBytes = () => Number.POSITIVE_INFINITY) {
  const limits = { requestBytesMax: 100_000, memoryBytesMax: 200_000 }
  const options = { ...limits, mayOverlap: () => true, isReused: () => true, sendsFiles: true }
  const server = new RequestServer(options, nodeClock, handle)
  const certificates = { current: { options: { key, cert } }, onReload() {} } as unknown as Certificates
  const tls = { certificates, clientAuth: 'none', policy: {} } as const
  const plain = connect(await server.listen({ name: 'TEST', host: '127.0.0.1', port: 0, tls }), '127.0.0.1')
  plain.setNoDelay()

  const wire = new Duplex({
    read() {},
    async write(bytes: Buffer, _, done) {
      for (let rest = bytes; rest.length > 0;) {
        const piece = rest.subarray(0, pieceBytes())
        plain.write(piece)
        rest = rest.subarray(piece.length)
        if (rest.length > 0) await nextTurn()
      }
      done()
    },
    final: done => void plain.end(done),
  })
  plain.on('data', chunk => wire.push(chunk)).on('end', () => wire.push(null))
  const socket = connectTls({ socket: wire, ca, checkServerIdentity: () => undefined })
  await once(socket, 'secureConnect')
  const close = async () => {
    plain.destroy()
    await server.close()
  }
  return { socket, plain, [Symbol.asyncDispose]: close }
}

function framed(bodies: readonly Buffer[]): Buffer {
  return Buffer.concat(
    bodies.flatMap(body => {
      const length = Buffer.alloc(4)
      length.writeInt32BE(body.length)
      return [length, body]
    }),
  )
}

async function received(socket: Duplex, bytes: number): Promise<Buffer> {
  const chunks: Buffer[] = []
  for await (const chunk of socket.iterator({ destroyOnReturn: false })) {
    chunks.push(chunk)
    bytes -= chunk.length
    if (bytes <= 0) break
  }
  return Buffer.concat(chunks)
}

const digestOf = (bytes: Buffer) => createHash('md5').update(bytes).digest()

for (const [how, bytesMax] of [
  ['many records of TLS at once', 1_000_000],
  ['records of TLS that are cut anywhere', 20_000],
] as const)
  test(`TLS: a server that pauses in the middle of a record keeps every request whole and in order, with ${how}`, async () => {
    const chance = new Chance(bytesMax)
    // Small requests fill the pipeline, and large ones the memory. Both pause the connection.
    const bodies = Array.from({ length: 600 }, () =>
      randomBytes(chance.happens(0.1) ? chance.between(16_000, 100_000) : chance.between(1, 300)),
    )
    await using client = await serve(
      async (request, _, tookEffect) => {
        tookEffect()
        for (let turns = chance.between(1, 4); turns > 0; turns--) await nextTurn()
        return [digestOf(request)]
      },
      () => chance.between(1, bytesMax),
    )
    client.socket.write(framed(bodies))
    const expected = Buffer.concat(bodies.map(digestOf))
    assert.ok(expected.equals(await within('all answers', received(client.socket, expected.length))))
  })

test('TLS: the requests of a client that ends behind them all take effect, and the connection ends', async () => {
  const bodies = Array.from({ length: 200 }, (_, i) => Buffer.from(`request ${i}`))
  const served: string[] = []
  await using client = await serve(async request => {
    served.push(request.toString())
    await nextTurn()
    return null
  })
  // So the requests and the end arrive in one read.
  client.plain.cork()
  client.socket.end(framed(bodies))
  await within('the connection ends', buffer(client.socket))
  await until('the last request is served', async () => served.length === bodies.length)
  assert.deepEqual(served, bodies.map(String))
})

test('TLS: ranges of files come whole and in their place, and a file that is too short ends the connection', async () => {
  const content = randomBytes(700_000)
  writeFileSync(join(home, 'segment'), content)
  await using file = await open(join(home, 'segment'))
  await using client = await serve((request, { sendsFiles }) => {
    assert.equal(sendsFiles, true)
    return [Buffer.from('<'), new FileRange(file.fd, 7, Number(request.toString())), Buffer.from('>')]
  })
  const lengths = [600_000, 1, 256 * 1024]
  const expected = Buffer.concat(
    lengths.flatMap(length => [Buffer.from('<'), content.subarray(7, 7 + length), Buffer.from('>')]),
  )
  client.socket.write(framed(lengths.map(length => Buffer.from(`${length}`))))
  assert.ok(expected.equals(await received(client.socket, expected.length)))

  client.socket.write(framed([Buffer.from('700000')]))
  assert.ok(Buffer.concat([Buffer.from('<'), content.subarray(7)]).equals(await buffer(client.socket)))
})
