import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Command } from 'commander'
import { createProgram } from '../../src/program.ts'
import { SETTING_UP, STEPS } from './every-command.ts'

/** These run nodes or work on files. `dmq copy` speaks Kafka's protocol, and has tests of its own with TLS. */
const WITHOUT_A_CLUSTER = /^(up|server|metadata|storage|clone|recover|log|cert|copy)\b/

function namesOf(command: Command, path: readonly string[] = []): string[] {
  return command.commands.flatMap(inner => {
    const words = [...path, inner.name()]
    return inner.commands.length === 0 ? words.join(' ') : namesOf(inner, words)
  })
}

test('the long test of secure clusters leaves no command out', () => {
  const lines = [...SETTING_UP, ...STEPS].map(step => `${[step].flat()[0]} `)
  const missing = namesOf(createProgram()).filter(
    name => !WITHOUT_A_CLUSTER.test(name) && !lines.some(line => line.startsWith(`${name} `)),
  )
  assert.deepEqual(missing, [], 'add each to STEPS in every-command.ts')
})
