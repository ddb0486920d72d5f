// npm run record-release: saves the names that programs may rely on from this commit on, and data of all kinds that it can store.
// Run it at a release, and commit the files. With the commit of an earlier release as argument, it saves only the data of that one.
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { install } from '../test/harness/old-release.ts'
import { main } from '../test/harness/program.ts'
import { archiveOf, recordOf } from '../test/releases/stored/archive.ts'
import { recordData } from '../test/releases/stored/record.ts'
import { NAMES_FILE, surface } from '../test/releases/surface.ts'

const [earlier] = process.argv.slice(2)
const commit = execFileSync('git', ['rev-parse', '--verify', `${earlier ?? 'HEAD'}^{commit}`], {
  encoding: 'utf8',
}).slice(0, 7)

if (earlier === undefined) {
  writeFileSync(NAMES_FILE, `${(await surface()).join('\n')}\n`)
  console.log(`wrote ${NAMES_FILE}`)
}
await recordData(commit, earlier === undefined ? main : install(commit))
console.log(`wrote ${archiveOf(commit)} and ${recordOf(commit)}`)
