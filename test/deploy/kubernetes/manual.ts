import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../../harness/program.ts'
import { IMAGE } from './archives.ts'

const PAGE = readFileSync(join(root, 'docs', 'operating', 'containers.md'), 'utf8')

/** Returns the blocks of commands under a heading of the page on containers, with the image of the tests. */
export function commandsUnder(heading: string): string[] {
  const section = PAGE.split(/^#+ /m).find(text => text.startsWith(`${heading}\n`))
  assert.ok(section !== undefined, `containers.md has no heading "${heading}"`)
  const blocks = Array.from(section.matchAll(/```sh\n(.*?)\n```/gs), ([, block]) => block!)
  return blocks.map(block => block.replaceAll(/registry\.example\.org\/dmq:[\d.]+/g, IMAGE))
}
