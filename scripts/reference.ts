// npm run reference: writes the pages of docs/reference/ that are made from the types, the commands, the routes and the configs.
// It also writes the settings of a queue into the types of the libraries.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../test/harness/program.ts'
import { PAGES } from './reference/pages.ts'

for (const [path, textOf] of Object.entries(PAGES)) {
  writeFileSync(join(root, path), textOf())
  console.log(`wrote ${path}`)
}
