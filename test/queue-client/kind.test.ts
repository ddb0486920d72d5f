import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { test } from 'node:test'
import { projectFiles } from '../harness/files.ts'
import { root } from '../harness/program.ts'

const FILES = projectFiles('test/{queue-client,bullmq}/*.test.ts')
const read = (file: string): string => readFileSync(join(root, file), 'utf8')

/** Returns the files that some other file runs on this kind. */
function filesRunOn(kind: string): string[] {
  return FILES.filter(file => read(file).includes(`DMQ_TEST_KIND = '${kind}'`)).flatMap(file =>
    Array.from(/ of \[(.*?)\]/s.exec(read(file))![1]!.matchAll(/'(.*?)'/g), ([, name]) =>
      posix.join(posix.dirname(file), `${name}.cluster.test.ts`),
    ),
  )
}

test('kinds of queues: a test that does not hold on direct queues is run on each kind that it names', () => {
  for (const kind of ['plain', 'tracked']) {
    const naming = new RegExp(`holdsOn\\(\\s*\\[(?!'direct')[^\\]]*'${kind}'`)
    const needed = FILES.filter(file => naming.test(read(file)))
    const run = filesRunOn(kind)
    assert.notDeepEqual(needed, [])
    assert.deepEqual(
      needed.filter(file => !run.includes(file)),
      [],
      `no run on ${kind} queues imports these`,
    )
  }
})
