// npm run record-release: saves the names that programs may rely on from this commit on, and data of all kinds that it can store.
// Run it at a release, and commit the files.
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { archiveOf, recordOf } from '../test/releases/stored/archive.ts'
import { recordData } from '../test/releases/stored/record.ts'
import { NAMES_FILE, surface } from '../test/releases/surface.ts'

const commit = execFileSync('git', ['rev-parse', 'HEAD'], { encoding: 'utf8' }).slice(0, 7)

writeFileSync(NAMES_FILE, `${(await surface()).join('\n')}\n`)
console.log(`wrote ${NAMES_FILE}`)
await recordData(commit)
console.log(`wrote ${archiveOf(commit)} and ${recordOf(commit)}`)
