import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../harness/program.ts'

export type Row = {
  readonly name: string
  readonly type: string
  readonly labels: readonly string[]
  readonly help: string
}

/** Reads the rows of docs/reference/metrics.md, or of one section with all its subsections. */
export function documented(section?: string): Row[] {
  const page = readFileSync(join(root, 'docs/reference/metrics.md'), 'utf8')
  const parts = page.split(/^## /m)
  const text = section === undefined ? page : (parts.find(part => part.startsWith(`${section}\n`)) ?? '')

  return [...text.matchAll(/^\| `(\w+)` \| (\w+) \| (.*?) \| (.*) \|$/gm)].map(
    ([, name, type, labels, help]) => ({
      name: name!,
      type: type!,
      labels: [...labels!.matchAll(/`(\w+)`/g)].map(match => match[1]!).sort(),
      help: help!,
    }),
  )
}
