import assert from 'node:assert/strict'
import { cpSync, existsSync, globSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { dmq, runCommand } from '../harness/cli.ts'
import { ask } from '../harness/http.ts'
import { freePorts } from '../harness/ports.ts'
import { CLUSTER_KEY, main } from '../harness/program.ts'
import { ForeignServer } from '../harness/server-process.ts'
import { until } from '../harness/until.ts'

const onLinux = { skip: process.platform !== 'linux' && 'needs several loopback addresses, and /proc' }
const nameOf = (n: number) => `127.0.0.${n}`

/** Servers that differ in their loopback address, as machines do in their names. */
async function machines(t: TestContext) {
  const home = mkdtempSync(join(tmpdir(), 'dmq-quorum-'))
  const [metadata, storage, kafka, health] = await freePorts(4)
  const running = new Map<number, ForeignServer>()
  t.after(async () => {
    await Promise.all([...running.values()].map(server => server.end('SIGKILL')))
    rmSync(home, { recursive: true, force: true })
  })

  const folder = (n: number) => join(home, `${n}`)
  const run = (...words: string[]) =>
    dmq(
      [...running.keys()].map(n => `http://${nameOf(n)}:${metadata}`),
      ...words,
      '--timeout',
      '2m',
    )
  const probe = (n: number, path: string) =>
    ask('GET', `http://${nameOf(n)}:${health}/health/${path}`).catch(() => null)
  return {
    folder,
    run,
    probe,
    url: (n: number) => `http://${nameOf(n)}:${metadata}`,
    server: (n: number) => running.get(n)!,
    start(
      n: number,
      voters: number,
      { delayMs = 1_000, as = n, first = 1, id = null as number | null } = {},
    ) {
      const args = {
        'data-dir': folder(n),
        name: nameOf(n),
        voters: Array.from({ length: voters }, (_, i) => nameOf(i + 1 === as ? n : i + first)).join(),
        ...(id !== null && { id }),
        'voter-replace-delay-ms': delayMs,
        'metadata-port': metadata,
        'storage-port': storage,
        'kafka-port': kafka,
        'health-port': health,
      }
      const command = [
        process.execPath,
        main,
        'server',
        ...Object.entries(args).map(([flag, value]) => `--${flag}=${value}`),
      ]
      running.set(
        n,
        new ForeignServer(`server ${n}`, { host: nameOf(n), port: health! }, command, {
          env: { ...process.env, CLUSTER_KEY },
        }),
      )
    },
    async stop(n: number) {
      await running.get(n)!.end('SIGTERM')
      running.delete(n)
    },
    async inSync(...servers: number[]) {
      for (const n of servers)
        await until(`server ${n} is in sync`, async () => (await probe(n, 'in-sync'))?.status === 200)
    },
    unreadyFor: (n: number, reason: RegExp) =>
      until(`server ${n} says ${reason}`, async () => {
        const answer = await probe(n, 'in-sync')
        return answer?.status === 503 && reason.test(answer.body.reasons.join())
      }),
    says: (text: RegExp) => until(`dmq explain says ${text}`, async () => text.test(await run('explain'))),
    voters: async (): Promise<string[]> =>
      JSON.parse(await run('quorum', '--json')).voters.map(({ uuid }: any) => uuid),
    diskOf: (n: number): string =>
      JSON.parse(readFileSync(join(folder(n), 'metadata', 'identity.json'), 'utf8')).directoryUuid,
  }
}

test(
  'one server grows to three, and fixes a lost volume, its return, and a lost majority',
  onLinux,
  async t => {
    const { start, stop, run, inSync, says, voters, diskOf, folder, server, unreadyFor, probe, url } =
      await machines(t)
    const allVote = async () => assert.deepEqual(await voters(), [1, 2, 3].map(diskOf))
    start(1, 1)
    await inSync(1)
    await run('topic', 'create', 'early')
    await run('produce', 'early', '--value', 'first')

    await t.test('two more join while the first names only itself, and the topic is named', async () => {
      for (const n of [2, 3]) start(n, 3)
      await inSync(2, 3)
      await allVote()
      await says(/cannot do without the server of broker 101.*\n1 topic could have more replicas: early/)
      await run('wait', 'safe-to-roll')
      await run('topic', 'alter', 'early', '--replication-factor', '3')
      await run('wait', 'safe-to-stop', '101')
      await stop(1)
      start(1, 3)
      await inSync(1)
      await says(/^Everything is served.\n$/)
    })

    await t.test(
      'a volume that is not mounted: the server gets its place, and its last copies wait for the disk',
      async () => {
        await run('topic', 'create', 'last', '-a', '103')
        await run('produce', 'last', '--value', 'only here')
        const old = diskOf(3)
        await stop(3)
        await says(/cannot do without the servers of broker 101, broker 102/)
        const roll = (...more: string[]) =>
          dmq([url(1), url(2)], 'wait', 'safe-to-roll', ...more, '--timeout', '3s')
        await assert.rejects(roll(), /the server of broker 103 is down/)
        await run('wait', 'safe-to-roll', '--first', '103')

        renameSync(folder(3), `${folder(3)}-unmounted`)
        start(3, 3)
        await inSync(3)
        await allVote()
        await says(/1 partition cannot be read or written: last-0/)

        await stop(3)
        rmSync(folder(3), { recursive: true })
        renameSync(`${folder(3)}-unmounted`, folder(3))
        start(3, 3)
        await inSync(3)
        await allVote()
        assert.notEqual(diskOf(3), old)
        const [kept] = globSync(join(folder(3), 'metadata.replaced-*', 'identity.json'))
        assert.match(readFileSync(kept!, 'utf8'), new RegExp(old))
        assert.match(await run('consume', 'last'), /only here/)
        await run('topic', 'delete', 'last')
      },
    )

    await t.test(
      'a removed voter is not ready, stays out, and is added by a command that waits for it',
      async () => {
        await run('quorum', 'remove', '3')
        await unreadyFor(3, /was removed from the quorum, and returns only by dmq quorum add 3/)
        await says(
          /the quorum has only 2 voters of 3[\s\S]*cannot do without the servers of broker 101, broker 102/,
        )
        assert.deepEqual(
          await Promise.all([1, 2].map(async n => (await probe(n, 'in-sync'))?.status)),
          [200, 200],
        )
        await stop(3)
        const adding = run('quorum', 'add', '3', '--url', url(3))
        start(3, 3)
        await adding
        await inSync(3)
        await allVote()
      },
    )

    await t.test('a server whose metadata node hangs is neither live nor ready', async () => {
      const { pid } = server(2)
      const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ').map(Number)
      const hung = children.find(child =>
        readFileSync(`/proc/${child}/cmdline`, 'utf8').includes('--auto-join'),
      )!
      process.kill(hung, 'SIGSTOP')
      try {
        const answers = await Promise.all([probe(2, 'live'), probe(2, 'in-sync')])
        assert.deepEqual(
          answers.map(answer => answer?.status),
          [503, 503],
        )
      } finally {
        process.kill(hung, 'SIGCONT')
      }
      await inSync(2)
    })

    await t.test(
      'a lost quorum changes no probe, wiped nodes found nothing, and all return after dmq recover',
      async () => {
        for (const n of [2, 3]) await stop(n)
        await until(
          'there is no controller',
          async () => (await ask('GET', `${url(1)}/health/ready`)).status === 503,
        )
        await inSync(1)
        assert.equal((await probe(1, 'live'))?.status, 200)
        await stop(1)

        for (const n of [1, 2, 3]) renameSync(join(folder(n), 'metadata'), join(folder(n), 'away'))
        for (const n of [1, 2, 3]) start(n, 3)
        for (const n of [1, 2, 3]) await unreadyFor(n, /holds records of cluster .* founds no new cluster/)
        for (const n of [1, 2, 3]) await stop(n)

        // Server 3 keeps its empty folder. Server 2 comes with the one from before the recovery.
        for (const n of [1, 2]) {
          rmSync(join(folder(n), 'metadata'), { recursive: true })
          renameSync(join(folder(n), 'away'), join(folder(n), 'metadata'))
        }
        const copies = [1, 2, 3].flatMap(n => ['--copy', join(folder(n), 'storage', 'metadata-copy')])
        const recovered = await runCommand(['recover', join(folder(1), 'metadata'), ...copies, '--yes'])
        assert.equal(recovered.code, 0, recovered.err)
        for (const n of [1, 2, 3]) start(n, 3)
        await inSync(1, 2, 3)
        await allVote()
        assert.match(await run('consume', 'early'), /first/)
      },
    )
  },
)

test(
  'an empty node at another address replaces nobody by itself, but by dmq quorum add; three voters grow to five',
  onLinux,
  async t => {
    const { start, stop, run, inSync, says, voters, diskOf, url } = await machines(t)
    for (const n of [1, 2, 3]) start(n, 3)
    await inSync(1, 2, 3)
    await stop(3)
    start(9, 3, { as: 3 })
    // A voter is a finding after three seconds of silence, which is thrice the delay.
    await says(/metadata node 3 does not answer.*\n.*has not reached it at the address/)
    assert.deepEqual(await voters(), [1, 2, 3].map(diskOf))

    await run('quorum', 'add', '3', '--url', url(9))
    assert.deepEqual(await voters(), [1, 2, 9].map(diskOf))
    for (const n of [4, 5]) start(n, 5)
    await inSync(4, 5)
    assert.deepEqual(await voters(), [1, 2, 9, 4, 5].map(diskOf))
  },
)

test('a sole voter that has lost its volume waits for the records of a further server', onLinux, async t => {
  const { start, stop, run, inSync, says, folder, unreadyFor } = await machines(t)
  start(1, 1)
  start(2, 1, { id: 2 })
  await inSync(1, 2)
  await run('topic', 'create', 'orders', '-r', '2')
  await stop(1)
  rmSync(folder(1), { recursive: true })

  // The voter's list has no further server. It hears of this one because that one calls.
  start(1, 1)
  await says(/storage node 102 holds records of cluster.*dmq recover/)
  await unreadyFor(1, /follows no controller|no controller is known/)
})

test(
  'copies of three servers refuse to start, and run as a cluster of their own after dmq clone',
  onLinux,
  async t => {
    const { start, inSync, folder, server, url } = await machines(t)
    const [original, copy] = [
      [1, 2, 3],
      [11, 12, 13],
    ]
    const runAt = (servers: number[], ...words: string[]) =>
      dmq(servers.map(url), ...words, '--timeout', '2m')
    for (const n of original) start(n, 3)
    await inSync(...original)
    await runAt(original, 'topic', 'create', 'orders', '-r', '3')
    await runAt(original, 'produce', 'orders', '--value', 'before')

    for (const [i, n] of original.entries()) {
      await until('the metadata is saved', async () =>
        existsSync(join(folder(n), 'storage', 'metadata-copy')),
      )
      cpSync(folder(n), folder(copy[i]!), { recursive: true, filter: path => !/(lock|\.tmp)$/.test(path) })
    }
    start(11, 3, { first: 11 })
    assert.equal(await server(11).ended(), 1)

    for (const n of copy) {
      const { code, err } = await runCommand(['clone', folder(n), '--name', 'drill', '--yes'])
      assert.equal(code, 0, err)
      start(n, 3, { first: 11 })
    }
    await inSync(...copy)
    assert.match(await runAt(copy, 'consume', 'orders'), /^.* before\n$/)
    await runAt(copy, 'topic', 'delete', 'orders')
    assert.match(await runAt(original, 'consume', 'orders'), /^.* before\n$/)
    assert.equal(await runAt(original, 'explain'), 'Everything is served.\n')
  },
)
