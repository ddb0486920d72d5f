import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, request } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { after, before, describe, test } from 'node:test'
import { type BucketOptions, BucketStore } from '../../src/clients/copy/bucket/bucket-store.ts'
import { Later } from '../../src/clients/copy/patience.ts'
import { inParallel } from '../../src/shared/base/in-parallel.ts'
import { nodeClock } from '../../src/shared/io/node-clock.ts'
import { temporaryFile } from '../../src/shared/io/temporary-file.ts'
import { startBucketServer } from '../harness/bucket-server.ts'
import { SEAWEEDFS, unlessInstalled } from '../harness/installed.ts'

const LOG = 't-0/00000000000000000000.log'
/** A clock whose timers never fire: its run stands still, as if it were stopped or killed. */
const STOPPED = { ...nodeClock, timer: () => ({ cancel() {} }) }

describe('a backup in a bucket of SeaweedFS', unlessInstalled(SEAWEEDFS), () => {
  let server: Awaited<ReturnType<typeof startBucketServer>>
  before(async () => {
    server = await startBucketServer()
  })
  after(() => server[Symbol.asyncDispose]())

  async function opened(prefix: string, more: Partial<BucketOptions> = {}, through?: string) {
    const notes: string[] = []
    const tell = (note: string) => notes.push(note)
    const options = {
      clock: nodeClock,
      owner: `run ${Math.random()}`,
      leaseMs: 240,
      timeoutMs: 0,
      tell,
      temporaryFile,
      ...more,
    }
    const store = new BucketStore(server.at(prefix, through), options)
    await store.lock().catch(error => store.close().then(() => Promise.reject(error)))
    return Object.assign(store, { notes, [Symbol.asyncDispose]: () => store.close() })
  }

  /** Stands before the server. `fate` gives a request a status of its own, or loses its response. */
  async function proxy(fate: (asked: IncomingMessage) => number | 'lost' | null) {
    const front = createServer(async (asked, response) => {
      const [body, outcome] = [await buffer(asked), fate(asked)]
      if (typeof outcome === 'number') return void response.writeHead(outcome).end()
      const { method, url: path, headers } = asked
      request({ port: server.port, host: '127.0.0.1', method, path, headers }, answer => {
        if (outcome === 'lost') return void response.destroy(void answer.resume())
        answer.pipe(response.writeHead(answer.statusCode!, answer.headers))
      }).end(body)
    }).listen(0, '127.0.0.1')
    await once(front, 'listening')
    return {
      url: `http://127.0.0.1:${(front.address() as any).port}`,
      [Symbol.dispose]: () => front.close().closeAllConnections(),
    }
  }

  test('objects that grow side by side arrive whole, however often the spool fills', async () => {
    await using store = await opened('side-by-side', { spoolBytes: 300_000 })
    const contents = new Map<string, Buffer>()
    await inParallel([0, 1, 2, 3], 4, async partition => {
      for (let base = 0, step = 0; step < 30; step++) {
        const nameAt = () => `t-${partition}/${base}.log`
        if (!store.canAppend(nameAt(), contents.get(nameAt())?.length ?? 0)) base = step
        const [before, more] = [
          contents.get(nameAt()) ?? Buffer.alloc(0),
          [randomBytes(7_000), randomBytes(3_000)],
        ]
        contents.set(nameAt(), Buffer.concat([before, ...more]))
        await store.append(nameAt(), before.length, more)
      }
    })
    await store.sync()
    assert.ok(contents.size > 4)
    for (const [name, content] of contents) assert.ok(content.equals((await store.readFile(name))!), name)
    assert.deepEqual(store.notes, [])
  })

  test('a small object is continued by a later run, and a large one is not', async () => {
    for (const [position, text] of [
      [0, 'first'],
      [5, ' second'],
    ] as const) {
      await using store = await opened('continued')
      assert.deepEqual([store.canAppend(LOG, position), store.canAppend(LOG, 2 ** 20)], [true, false])
      await store.append(LOG, position, [Buffer.from(text)])
      await store.sync()
    }
    await using store = await opened('continued')
    const part = Buffer.alloc(20)
    assert.equal(part.toString('utf8', 0, (await store.read(LOG, 6, part))!), 'second')
    assert.deepEqual([await store.read(LOG, 12, part), await store.read('t-0/none', 0, part)], [0, null])
  })

  test('a folder of more objects than a page has is listed whole', async () => {
    const bucket = server.at('pages')
    const names = Array.from({ length: 1_005 }, (_, i) => `${i}`.padStart(4, '0'))
    await inParallel(names, 8, async name =>
      assert.ok(await bucket.put(`t-0/${name}`, Buffer.alloc(0), null)),
    )
    assert.deepEqual(
      (await bucket.list('t-0')).map(({ name }) => name),
      names,
    )
    assert.deepEqual(
      (await bucket.list('')).map(({ name }) => name),
      ['t-0'],
    )
    bucket.close()
  })

  test('what a killed run has left goes aside, and the last object ends where the manifest says', async () => {
    await using store = await opened('strays')
    await store.replaceFile(LOG, Buffer.from('counted, and a tail'))
    await store.replaceFile('t-0/00000000000000000009.log', Buffer.from('stray'))
    await store.setStraysAside('t-0', [{ name: LOG, bytes: 7 }])
    assert.deepEqual([await store.list('t-0'), `${await store.readFile(LOG)}`], [[LOG.slice(4)], 'counted'])
    const [when] = await store.list('aside')
    assert.equal(`${await store.readFile(`aside/${when}/t-0/00000000000000000009.log`)}`, 'stray')
  })

  test('a second run is refused while the first renews its lock', async () => {
    await using _first = await opened('two-runs', { owner: 'the first' })
    await assert.rejects(
      opened('two-runs', { leaseMs: 30_000 }),
      /another dmq copy writes to s3:\/\/backups\/two-runs \(the first\)/,
    )
  })

  test('a run that stood still loses its lock, and then overwrites nothing', async () => {
    await using stale = await opened('fenced', { owner: 'the stale one', clock: STOPPED })
    await stale.append(LOG, 0, [Buffer.from('old')])
    await using fresh = await opened('fenced')
    assert.match(fresh.notes[0]!, /is held by the stale one/)
    await fresh.append(LOG, 0, [Buffer.from('new and longer')])
    await fresh.sync()

    for (const write of [
      () => stale.sync(),
      () => stale.replaceFile(LOG, Buffer.alloc(1)),
      () => stale.remove(LOG),
    ])
      await assert.rejects(write, /another dmq copy writes/)
    await stale.close()
    assert.equal(`${await fresh.readFile(LOG)}`, 'new and longer')
    await fresh.replaceFile('copy.json', Buffer.from('the lock is still its own'))
  })

  test('writes outlast SlowDown, conflicts and lost responses', async () => {
    const fates = [503, 'lost', null, 409, null] as const
    let puts = 0
    using front = await proxy(({ method }) => (method === 'PUT' ? fates[puts++ % fates.length]! : null))
    await using store = await opened('retries', { leaseMs: 24_000, timeoutMs: 600_000 }, front.url)
    for (const [i, text] of ['a', 'b', 'c'].entries()) {
      await store.append(LOG, i, [Buffer.from(text)])
      await store.sync()
    }
    assert.equal(`${await store.readFile(LOG)}`, 'abc')
    assert.deepEqual(store.notes, [])
  })

  test('after an outage the store goes on from its last sync', async () => {
    let isDown = false
    using front = await proxy(() => (isDown ? 500 : null))
    await using store = await opened('outage', { leaseMs: 600_000 }, front.url)
    await store.append(LOG, 0, [Buffer.from('kept')])
    await store.sync()
    await store.append(LOG, 4, [Buffer.from(' and lost')])
    isDown = true
    await assert.rejects(store.sync(), Later)
    isDown = false
    await store.append(LOG, 4, [Buffer.from(', again')])
    await store.sync()
    assert.equal(`${await store.readFile(LOG)}`, 'kept, again')
  })
})
