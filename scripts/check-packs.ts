// Checks the three packs as a user's tools see them: publint, arethetypeswrong, and tsc without skipLibCheck.

import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

const root = dirname(import.meta.dirname)
const { version, devDependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))

/** One program for each, since the types that one import loads hold for its whole program. */
const PROGRAMS = {
  queue: `import { connect } from 'dmq-queue'
    export const sent: Promise<string> = connect({ urls: '' }).queue<number>('q').send(1)`,
  server: `import { connect } from 'dmq/queue'
    import { startCluster } from 'dmq/testing'
    import {} from 'dmq/testing/global'
    export const connected = startCluster().then(({ urls }) => connect({ urls }))`,
  bullmq: `import { dmqBackend, moveFromRedis } from 'dmq-bullmq'
    export const both = [dmqBackend({ urls: '' }), moveFromRedis]`,
  register: `import 'dmq-bullmq/register'
    import type { JobsOptions } from 'bullmq'
    export const options: JobsOptions = { group: { id: 'acme' } }`,
}

function run(cwd: string, program: string, ...args: string[]): void {
  try {
    execFileSync(program, args, { cwd, encoding: 'utf8', stdio: 'pipe' })
  } catch (cause) {
    const { stdout, stderr } = cause as { stdout: string; stderr: string }
    throw new Error(`${program} ${args.join(' ')} has failed:\n${stdout}${stderr}`)
  }
}

/** `folder` has the packs. `project` is made here. */
export function checkPacks(folder: string, project: string): void {
  const tool = (name: string): string => join(root, 'node_modules/.bin', name)
  const packs = ['dmq', 'dmq-queue', 'dmq-bullmq'].map(name => join(folder, `${name}-${version}.tgz`))
  mkdirSync(project)
  for (const pack of packs) {
    run(project, tool('publint'), 'run', '--strict', pack)
    run(project, tool('attw'), pack, '--exclude-entrypoints', 'internal')
  }
  writeFileSync(join(project, 'package.json'), '{}')
  const others = ['bullmq', '@types/node'].map(name => `${name}@${devDependencies[name]}`)
  run(project, 'npm', 'install', '--ignore-scripts', ...packs, ...others)
  for (const [name, text] of Object.entries(PROGRAMS)) {
    const files = [`${name}.mts`, `${name}.cts`]
    for (const file of files) writeFileSync(join(project, file), text)
    for (const file of files)
      run(project, tool('tsc'), '--noEmit', '--strict', '--module', 'nodenext', '--types', 'node', file)
  }
}
