import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { commandLine, filledIn } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import { needsPosix } from '../../../../harness/platform.ts'

function wordsOf(line: string): string[] {
  const printed = execFileSync('bash', ['-c', `dmq() { printf '%s\\0' "$@"; }; ${line}`], {
    encoding: 'utf8',
  })
  return printed.split('\0').slice(0, -1)
}

test('a shell takes the names in a printed command as they were', needsPosix('bash'), () => {
  for (const name of [`a'b" $(false); *`, `row\t17\n\\t'\u001b[2J`, 'back\\slash', 'é ü'])
    assert.deepEqual(wordsOf(printable(commandLine('job show', [name], { '--key': name }))), [
      'job',
      'show',
      name,
      '--key',
      name,
    ])
})

test('a name or a value that begins with a dash is not taken for an option', () => {
  assert.equal(
    commandLine('job retry', ['-mails', 'a'], { '--key': '-k', '--yes': true }),
    'dmq job retry --key=-k --yes -- -mails a',
  )
})

test('an empty value is a value, unless it is that of a field which was left empty', () => {
  assert.equal(commandLine('job remove', ['q'], { '--key': '' }), "dmq job remove q --key ''")
  assert.equal(
    commandLine('job remove', ['q'], filledIn({ '--name': '', '--yes': true })),
    'dmq job remove q --yes',
  )
})

test('flags without a value are left out, and a list repeats its flag', () => {
  const flags = { '-c': ['a=1', 'b=2'], '--no': false, '--none': undefined }
  assert.equal(commandLine('topic alter', ['t'], flags), 'dmq topic alter t -c a=1 -c b=2')
})
