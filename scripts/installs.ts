// installs.ts pack|git: installs the last commit that way, locally and globally, into empty folders outside the clone. Then it writes and
// reads a record with `dmq up`, and with `dmq/testing`. With `pack` it also runs the samples of the README in a fresh clone, and checks the types of all packs.

import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { freePorts } from '../test/harness/ports.ts'
import { until } from '../test/harness/until.ts'
import { checkPacks } from './check-packs.ts'
import { tryReadme } from './readme-samples.ts'

const root = dirname(import.meta.dirname)
const home = mkdtempSync(join(tmpdir(), 'dmq-installs-'))
process.on('exit', () => rmSync(home, { recursive: true, force: true }))

const WITH_TESTING = `
  import { startCluster } from 'dmq/testing'
  const cluster = await startCluster()
  await cluster.createTopic('t')
  await cluster.produce('t', { value: 'hello' })
  console.log((await cluster.records('t'))[0].value)
  await cluster.stop()`

async function run(cwd: string, program: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(program, args, { cwd })).stdout
}

function emptyFolder(name: string): string {
  mkdirSync(join(home, name))
  return join(home, name)
}

async function tryCommand(dmq: string, cwd: string): Promise<void> {
  const [metadata, storage, kafka] = (await freePorts(3)).map(String) as [string, string, string]
  const ports = ['--metadata-port', metadata, '--storage-port', storage, '--kafka-port', kafka]
  const up = spawn(dmq, ['up', '--metadata', '1', '--storage', '1', ...ports], {
    cwd,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  let output = ''
  up.stdout.on('data', text => (output += text))
  try {
    await until('the cluster is ready', async () => output.includes('The cluster is ready') || null)
    const ask = (...args: string[]) => run(cwd, dmq, ...args, '-b', `localhost:${metadata}`)
    await ask('topic', 'create', 't')
    await ask('produce', 't', '--value', 'hello')
    assert.match(await ask('consume', 't'), /hello/)
    const page = `http://localhost:${metadata}/console/`
    await until('the address of the console is printed', async () => output.includes(page) || null)
    const [script] = /main-\w+\.js/.exec(await (await fetch(page)).text())!
    assert.match(await (await fetch(page + script)).text(), /Last changes/)
  } finally {
    up.kill()
    await once(up, 'exit')
  }
}

async function packed(): Promise<string> {
  const clone = join(home, 'clone')
  // As Git for Windows does.
  await run(home, 'git', 'clone', '--quiet', '--config', 'core.autocrlf=true', root, clone)
  // Two commands at once in a fresh clone: one waits for the other's install.
  await Promise.all([run(clone, 'npm', 'pack'), run(clone, 'npm', 'start', '--', '--help')])
  await tryReadme(clone)
  const [server] = globSync(join(clone, 'dmq-*.tgz'))
  await run(clone, 'npm', 'pack', '--workspace', 'dmq-queue', '--workspace', 'dmq-bullmq')
  checkPacks(clone, join(home, 'typed'))
  return server!
}

const way = process.argv[2]
assert.ok(way === 'pack' || way === 'git', `the way is ${way}; expected pack or git`)
const commit = (await run(root, 'git', 'rev-parse', 'HEAD')).trim()
const source = way === 'pack' ? await packed() : `git+${pathToFileURL(root)}#${commit}`

const project = emptyFolder('local')
writeFileSync(join(project, 'package.json'), '{}')
await run(project, 'npm', 'install', source)
await tryCommand(join(project, 'node_modules', '.bin', 'dmq'), project)
assert.equal(await run(project, 'node', '--input-type=module', '-e', WITH_TESTING), 'hello\n')

const prefix = emptyFolder('global')
// Without --install-links, npm links a global package from git to a folder that it then deletes.
await run(prefix, 'npm', 'install', '--global', '--install-links', '--prefix', prefix, source)
await tryCommand(join(prefix, 'bin', 'dmq'), prefix)
console.log(`installed by ${way}, locally and globally: a record is written and read`)
