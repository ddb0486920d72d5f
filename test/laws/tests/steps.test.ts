// The operator of the laws uses every command and call that changes or shows jobs. A new one fails here until a step has it.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { FlowProducer, Job, Queue } from 'bullmq'
import { projectFiles } from '../../harness/files.ts'
import { root } from '../../harness/program.ts'
import { planOf, STEPS } from '../seed.ts'

const read = (file: string): string => readFileSync(join(root, file), 'utf8')
const CALLS = Object.keys(STEPS).flatMap(name => name.split(/ \+ |, /))
const lacking = (all: readonly string[], spared: readonly string[]): string[] => {
  assert.ok(all.length > spared.length)
  assert.deepEqual(
    spared.filter(name => !all.includes(name)),
    [],
  )
  return all.filter(name => !spared.includes(name) && !CALLS.some(call => `${call} `.startsWith(`${name} `)))
}

test('laws: some step has each command on jobs', () => {
  const sections = read('docs/reference/commands.md')
    .split('\n### ')
    .filter(text => /^dmq (queue|job|cron) /.test(text))
  assert.deepEqual(
    lacking(
      sections.map(text => text.split('\n')[0]!),
      [],
    ),
    [],
  )
})

test('laws: some step has each method of a queue and of a worker of dmq-queue', () => {
  const types = read('packages/dmq-queue/src/types.ts')
  const methodsOf = (name: string): string[] => {
    const body = new RegExp(`^export interface ${name}\\b.*?^}`, 'ms').exec(types)![0]
    return Array.from(body.matchAll(/^ {2}(\w+)[<(]/gm), ([, method]) => `${name}.${method}`)
  }
  assert.deepEqual(lacking([...methodsOf('Queue'), ...methodsOf('Worker')], ['Worker.status']), [])
})

test('laws: some step has each method of BullMQ that adds, removes or moves jobs', () => {
  const changes = /^(add|remove|retry|promote|clean|drain|obliterate|pause|resume|change|upsert)/
  const all = [Queue, Job, FlowProducer].flatMap(({ name, prototype }) =>
    Object.getOwnPropertyNames(prototype).flatMap(method =>
      changes.test(method) ? `${name}.${method}` : [],
    ),
  )
  const inner = [
    'Queue.addJob',
    'Job.addJob',
    'FlowProducer.addNode',
    'FlowProducer.addNodes',
    'FlowProducer.addChildren',
  ]
  const changeNoJob = [
    'Queue.addJobLog',
    'Queue.removeGlobalConcurrency',
    'Queue.removeGlobalRateLimit',
    'Queue.removeRateLimitKey',
    'Queue.removeDebounceKey',
    'Queue.removeDeduplicationKey',
    'Job.removeDeduplicationKey',
    'Queue.removeDeprecatedPriorityKey',
    'Queue.removeOrphanedJobs',
  ]
  // Redis is the judge of this: .ci/run libraries
  const ofRedis = ['Job.removeChildDependency']
  const named = (names: readonly string[]) => names.map(name => `BullMQ ${name}`)
  assert.deepEqual(lacking(named(all), named([...inner, ...changeNoJob, ...ofRedis])), [])
})

test('laws: the first 200 seeds draw each step and each feature, and leave each feature out', () => {
  const plans = Array.from({ length: 200 }, (_, i) => planOf(i + 1))
  const drawn = new Set(plans.flatMap(({ steps }) => steps.map(({ name }) => name)))
  assert.deepEqual(
    Object.keys(STEPS).filter(name => !drawn.has(name)),
    [],
  )
  for (const feature of Object.keys(plans[0]!.world.has))
    assert.equal(new Set(plans.map(({ world }) => world.has[feature as 'flows'])).size, 2, feature)
})

test('laws: they import only the public libraries', () => {
  const imports = Array.from(
    readAll().matchAll(/from '(?:\.\.\/)+((?:src|packages)\/[^']+)'/g),
    ([, path]) => path,
  )
  assert.deepEqual([...new Set(imports)].sort(), [
    'packages/dmq-bullmq/src/index.ts',
    'packages/dmq-queue/src/index.ts',
    'src/testing/index.ts',
  ])
})

function readAll(): string {
  return projectFiles('test/laws/**/*.ts').map(read).join('\n')
}
