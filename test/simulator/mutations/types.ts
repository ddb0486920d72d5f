// A planted bug that uses a name which the code no longer has throws at once. It would pass for caught, and prove nothing.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { PROGRAMS } from '../../../scripts/run.ts'
import { root } from '../../harness/program.ts'
import { MUTATIONS } from './all.ts'
import type { Mutation } from './mutation.ts'

/** Plants as many of the bugs as go together. Returns the changed files with their texts, and the other bugs. */
function plantSome(all: readonly Mutation[]) {
  const texts = new Map<string, string>()
  const textOf = (file: string) => texts.get(file) ?? readFileSync(join(root, file), 'utf8')
  const left: Mutation[] = []
  for (const mutation of all) {
    const { edits } = mutation
    if (edits.some(({ file, find }) => textOf(file).split(find).length !== 2)) left.push(mutation)
    else for (const { file, find, replace } of edits) texts.set(file, textOf(file).split(find).join(replace))
  }
  return { texts, left }
}

function typeErrorsWith(texts: ReadonlyMap<string, string>): string {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-planted-'))
  try {
    for (const name of ['src', 'package.json'])
      cpSync(join(root, name), join(folder, name), { recursive: true })
    symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
    for (const [file, text] of texts) writeFileSync(join(folder, file), text)
    const config = {
      extends: join(root, 'tsconfig.json'),
      compilerOptions: { noUnusedLocals: false, noUnusedParameters: false },
      include: [...texts.keys()],
    }
    writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(config))
    const args = [...PROGRAMS.tsc, '--pretty', 'false']
    const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8' })
    return status === 0 ? '' : `tsc has ended with ${status}:\n${stdout}${stderr}`
  } finally {
    rmSync(folder, { recursive: true })
  }
}

test('the code passes the type checker with each planted bug', () => {
  for (let bugs = MUTATIONS; bugs.length > 0;) {
    const { texts, left } = plantSome(bugs)
    assert.ok(left.length < bugs.length, `"${bugs[0]!.id}" cannot be planted`)
    assert.equal(typeErrorsWith(texts), '')
    bugs = left
  }
})
