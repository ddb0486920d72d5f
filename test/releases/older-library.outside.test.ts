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
  // The upgrade step for a further queue that this library creates.
  const ofSchedule = join(folder, files.at(-1)!)
  const text = readFileSync(ofSchedule, 'utf8')
  writeFileSync(ofSchedule, text.replace('{ topic: first.name }', '{ topic: first.name, direct: false }'))
  // And the one for a program that reads from the topic what cron wrote.
  const ofKinds = join(folder, 'test/queue-client/kind.ts')
  writeFileSync(ofKinds, readFileSync(ofKinds, 'utf8').replace('plain: {}', 'plain: { direct: false }'))
  // With that variable the runner would take itself for a part of this one.
  const { NODE_TEST_CONTEXT: _, ...env } = process.env
  // Its tests of repeating jobs look for the runs in the topic, where only a plain queue has them.
  const runs = {
    direct: ['--test-skip-pattern=^repeating jobs$', ...files],
    plain: ['--test-name-pattern=^repeating jobs$', ofSchedule],
  }
  for (const [kind, args] of Object.entries(runs)) {
    const { status, stdout } = spawnSync(process.execPath, ['--test', '--test-timeout=600000', ...args], {
      cwd: folder,
      env: { ...env, DMQ_TEST_KIND: kind },
      encoding: 'utf8',
    })
    assert.equal(status, 0, stdout)
    assert.match(stdout, /pass ([5-9]|[1-9]\d+)/)
  }
})
