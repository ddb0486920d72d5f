import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { type AddressInfo, connect } from 'node:net'
import { after, test } from 'node:test'
import { withList } from 'dmq-wire/base/json-text'
import { fastify } from 'fastify'
import { TextParts } from '../../../../src/shared/http/answer.ts'
import { Answers } from '../../../../src/shared/http/answers.ts'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'

const answers = new Answers(nodeClock)
const app = fastify()
after(() => app.close())

/** Emits `ended` when a list is complete or given up, with the number of items that were made. */
const lists = new EventEmitter<{ ended: [made: number] }>()

function* items(count: number): Generator<[string]> {
  let made = 0
  try {
    while (made < count) yield [JSON.stringify({ id: made++, text: 'x'.repeat(1_000) })]
  } finally {
    lists.emit('ended', made)
  }
}

app.get<{ Params: { count: string } }>('/:count', (request, reply) =>
  answers.send(
    request,
    reply,
    new TextParts(withList({ head: 1 }, 'items', items(Number(request.params.count)))),
  ),
)
await app.listen({ port: 0, host: '127.0.0.1' })
const { port } = app.server.address() as AddressInfo

test('the answer is the same JSON, be it sent whole or in pieces', async () => {
  for (const count of [0, 1, 2, 1_000]) {
    const response = await fetch(`http://127.0.0.1:${port}/${count}`)
    assert.match(response.headers.get('content-type') ?? '', /^application\/json/)
    const { head, items } = (await response.json()) as { head: number; items: { id: number }[] }
    assert.equal(head, 1)
    assert.deepEqual(
      items.map(({ id }) => id),
      Array.from({ length: count }, (_, id) => id),
    )
  }
})

test('no more is made than somebody reads, and who goes away ends it', async () => {
  const count = 1_000_000
  const ended = once(lists, 'ended')
  const socket = connect(port, '127.0.0.1')
  socket.write(`GET /${count} HTTP/1.1\r\nHost: here\r\n\r\n`)
  await once(socket, 'readable')
  socket.destroy()
  const [made] = await ended
  assert.ok(made < count / 10, `${made} items for a reader of one`)
})
