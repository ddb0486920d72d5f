import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { connect } from '../../packages/dmq-queue/src/index.ts'
import { runCommand } from '../harness/cli.ts'
import { Cluster } from '../harness/cluster.ts'
import { CLUSTER_KEY } from '../harness/program.ts'

const home = mkdtempSync(join(tmpdir(), 'dmq-closed-'))
after(() => rmSync(home, { recursive: true }))

test('a node of an open cluster serves other machines only if it is told --insecure', async () => {
  await using cluster = await Cluster.prepare({ metadata: 1, storage: 1 })
  const [metadata, storage] = cluster.all
  const refused = async (node: any, ...args: string[]) => {
    const place = [
      '--node-id',
      `${node.entry.id}`,
      '--data-dir',
      node.folder,
      '--services',
      join(cluster.home, 'services.json'),
    ]
    const { code, err } = await runCommand([node.kind, ...place, ...args], { env: { CLUSTER_KEY } })
    assert.equal(code, 1, err)
    assert.match(err, /0\.0\.0\.0 is not on the loopback interface.*--insecure/)
  }
  await refused(metadata, '--host', '0.0.0.0')
  await refused(storage, '--host', '0.0.0.0')
  await refused(storage, '--listeners', 'A://0.0.0.0:0')

  for (const node of cluster.all) node.ownArgs = ['--host', '0.0.0.0', '--insecure']
  await cluster.startAll()
})

test('dmq up refuses an open host before it makes its folder', async () => {
  const folder = join(home, 'up')
  const { code, err } = await runCommand(['up', '--host', '0.0.0.0', '--folder', folder])
  assert.deepEqual([code, existsSync(folder)], [1, false])
  assert.match(err, /Add --secure, or on a private network --insecure/)
})

test('a library sends no login in clear text beyond loopback, unless it is told to', async () => {
  for (const login of [{ user: 'billing', password: 'secret' }, { token: 'secret' }]) {
    assert.throws(() => connect({ urls: ['http://dmq.invalid:9091'], ...login }), {
      code: 'INVALID_ARGUMENT',
      message: /allowCleartextLogin/,
    })
    await connect({ urls: ['http://dmq.invalid:9091'], ...login, allowCleartextLogin: true }).close()
    await connect({ urls: ['http://localhost:9091'], ...login }).close()
  }
})

test('git sees no key that dmq cert create has made, and still sees the files beside them', async () => {
  const cwd = join(home, 'project')
  mkdirSync(join(cwd, 'shared'), { recursive: true })
  writeFileSync(join(cwd, 'shared', 'notes.txt'), '')
  execFileSync('git', ['init', '--quiet'], { cwd })
  for (const where of [[], ['--folder', 'shared']]) {
    const { code, err } = await runCommand(['cert', 'create', 'host1', ...where], { cwd })
    assert.equal(code, 0, err)
  }
  const seen = execFileSync('git', ['ls-files', '--others', '--exclude-standard'], {
    cwd,
    encoding: 'utf8',
  }).split('\n')
  assert.deepEqual(
    seen.filter(name => /key|notes/.test(name)),
    ['shared/notes.txt'],
  )
})
