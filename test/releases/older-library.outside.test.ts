import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { installed, unpack } from '../harness/old-release.ts'
import { root } from '../harness/program.ts'
import { LAST_RELEASE } from './releases.ts'

const { program, skip } = installed(LAST_RELEASE)

test("the last release's library passes its own tests of sends and workers at the nodes of this one", {
  skip,
}, t => {
  const folder = unpack(LAST_RELEASE)!
  t.after(() => rmSync(folder, { recursive: true }))
  symlinkSync(join(program, '..', '..', 'node_modules'), join(folder, 'node_modules'))
  const testing = join('src', 'testing', 'index.ts')
  writeFileSync(join(folder, testing), `export * from ${JSON.stringify(join(root, testing))}\n`)

  const files = ['send', 'work', 'schedule'].map(name => `test/queue-client/${name}.test.ts`)
  // The upgrade step for `dmq/testing`, whose jobs have a `phase` in the place of their `state`.
  for (const file of files.map(name => join(folder, name))) {
    const text = readFileSync(file, 'utf8').replace(
      /(cluster\.jobs\(.*\{.*)\bstate,(.* \}\) =>)/g,
      '$1phase: state,$2',
    )
    writeFileSync(file, text.replace(/(true|false) waiting /g, '$1 retrying '))
  }
  // With that variable the runner would take itself for a part of this one.
  const { NODE_TEST_CONTEXT: _, ...env } = process.env
  // Its tests of repeating jobs look for the runs in the topic.
  const args = ['--test', '--test-timeout=600000', '--test-skip-pattern=^repeating jobs$', ...files]
  const { status, stdout } = spawnSync(process.execPath, args, {
    cwd: folder,
    env: { ...env, DMQ_TEST_KIND: 'direct' },
    encoding: 'utf8',
  })
  assert.equal(status, 0, stdout)
  assert.match(stdout, /pass [1-9]\d+/)
})
