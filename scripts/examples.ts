// npm run examples: runs the projects of examples/ with this package, installed as users install it. All libraries also run on Bun and Deno.
// These two, a Node that is too old, and the packages that the examples need come from the npm registry into a temporary folder. Its name has
// blanks and umlauts, as those of users may have.

import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { startCluster } from '../src/testing/index.ts'

const root = dirname(import.meta.dirname)
const folder = mkdtempSync(join(tmpdir(), 'dmq examples für alle '))
process.on('exit', () => rmSync(folder, { recursive: true, force: true }))

const TOO_OLD = '24.24.0'
/** The packages in which their makers publish the programs, for Linux on x64. */
const BUN = { name: '@oven/bun-linux-x64', version: '1.5.0', command: ['bin/bun'] }
const DENO = { name: '@deno/linux-x64-glibc', version: '2.9.10', command: ['deno', 'run', '-A'] }

/** Jest loads ES modules only with this flag of Node. */
const JEST = 'node --experimental-vm-modules node_modules/jest/bin/jest.js --runInBand'
const VITEST = 'vitest run --globals --testTimeout 60000'

/** Runners and compilers for examples/any-runner, besides its own mocha. Each row is installed over the one before. */
const TOOLS = [
  {
    packages: ['jest@29.7.0', 'jest-environment-jsdom@29.7.0', 'typescript@5.9.3'],
    commands: [JEST, `${JEST} --env jsdom`, 'tsc'],
  },
  {
    packages: ['jest@30.5.2', 'jest-environment-jsdom@30.5.2', 'typescript@7.1.2'],
    commands: [JEST, `${JEST} --env jsdom`, 'tsc'],
  },
  {
    packages: ['vitest@5.1.2'],
    commands: [`${VITEST} --pool forks`, `${VITEST} --pool threads`, 'node --test'],
  },
]

function npm(args: readonly string[], cwd: string): string {
  // On Windows, npm is a script for the shell, which takes a blank for the end of an argument.
  const shell = process.platform === 'win32'
  const quoted = shell ? args.map(arg => `"${arg}"`) : args
  const { status, stdout, stderr } = spawnSync('npm', quoted, { cwd, shell, encoding: 'utf8' })
  if (status === 0) return stdout
  process.stderr.write(`${stdout}${stderr}\nnpm ${args.join(' ')} failed in ${cwd}\n`)
  process.exit(1)
}

/** Installs a Node version. Returns the folder with the program. */
function fetchNode(version: string): string {
  const platform = `${process.platform === 'win32' ? 'win' : process.platform}-${process.arch}`
  const prefix = join(folder, version)
  npm(['install', '--prefix', prefix, '--force', `node-${platform}@${version}`], folder)
  return join(prefix, 'node_modules', `node-${platform}`, 'bin')
}

const { version, devDependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
for (const packed of ['.', './packages/dmq-queue', './packages/dmq-bullmq'])
  npm(['pack', packed, '--pack-destination', folder], root)
const packedAs = (name: string): string => `${name}@file:${join(folder, `${name}-${version}.tgz`)}`
cpSync(join(root, 'examples'), join(folder, 'examples'), {
  recursive: true,
  // The shop needs PostgreSQL, and has its own part of CI.
  filter: path => !path.includes('node_modules') && path !== join(root, 'examples', 'shop'),
})
for (const name of readdirSync(join(folder, 'examples'))) {
  const project = join(folder, 'examples', name)
  const { dependencies = {} } = JSON.parse(readFileSync(join(project, 'package.json'), 'utf8'))
  const own = ['dmq', ...Object.keys(dependencies).filter(one => one.startsWith('dmq-'))]
  npm(['install', '--no-package-lock', ...own.map(packedAs)], project)
  npm(['test'], project)
  console.log(`examples/${name} passes`)
}

const anyRunner = join(folder, 'examples', 'any-runner')
// The package has other files of types for CommonJS.
cpSync(join(anyRunner, 'types.mts'), join(anyRunner, 'types.cts'))
for (const { packages, commands } of TOOLS) {
  npm(['install', '--no-package-lock', ...packages], anyRunner)
  for (const command of commands) npm(['exec', '--call', command], anyRunner)
  console.log(`examples/any-runner passes with ${packages.join(', ')}`)
}

const tooOld = join(fetchNode(TOO_OLD), 'node')
for (const door of ['dmq/testing', 'dmq/testing/global'])
  for (const code of [`require('${door}')`, `import('${door}')`]) {
    const cwd = join(folder, 'examples', 'node-test')
    const { stderr } = spawnSync(tooOld, ['-e', code], { cwd, encoding: 'utf8' })
    assert.match(stderr, /dmq\/testing needs Node 26 or later; this is Node 24/)
  }
console.log(`Node ${TOO_OLD} is told which one it needs`)

const runtimes = join(folder, 'runtimes')
cpSync(join(root, 'scripts', 'runtimes'), runtimes, { recursive: true })
writeFileSync(join(runtimes, 'package.json'), '{}')

async function runWith([program, ...args]: readonly string[], file: string, url = ''): Promise<string> {
  const env = { ...process.env, DMQ_URL: url, DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' }
  const options = { cwd: runtimes, env, timeout: 300_000 }
  const { stdout, stderr } = await promisify(execFile)(program!, [...args, file], options)
  assert.doesNotMatch(stderr, /dmq-bullmq\/register/)
  return stdout
}

const others = (`${process.platform}-${process.arch}` === 'linux-x64' ? [BUN, DENO] : []).map(
  ({ name, version, command }) => {
    const prefix = join(folder, version)
    npm(['install', '--prefix', prefix, `${name}@${version}`], folder)
    return [join(prefix, 'node_modules', name, command[0]!), ...command.slice(1)]
  },
)
npm(['install', '--no-package-lock', packedAs('dmq-queue')], runtimes)
assert.deepEqual(
  readdirSync(join(runtimes, 'node_modules')).filter(name => !name.startsWith('.')),
  ['dmq-queue'],
)
npm(['install', '--no-package-lock', packedAs('dmq-bullmq'), `bullmq@${devDependencies.bullmq}`], runtimes)
for (const command of [[process.execPath], ...others]) {
  await using cluster = await startCluster()
  for (const name of ['queue', 'bullmq'])
    assert.equal(await runWith(command, `${name}.mjs`, cluster.restUrl), `dmq-${name} works\n`)
}
console.log(`dmq-queue and dmq-bullmq run on Node${others.length > 0 ? ', Bun and Deno' : ''}`)
for (const name of ['queue', 'bullmq'])
  await assert.rejects(runWith([tooOld], `${name}.mjs`, 'http://127.0.0.1:1'), {
    stderr: new RegExp(`dmq-${name} needs Node 26 or later; this is Node 24`),
  })
npm(['install', '--no-package-lock', packedAs('dmq')], runtimes)
for (const command of others) assert.equal(await runWith(command, 'testing.mjs'), 'hello\n')
if (others.length > 0) console.log('dmq/testing runs on Bun and Deno')
