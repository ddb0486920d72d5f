// npm run record-release: writes down the names that programs may rely on from this commit on. Run it at a release, and commit the file.
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { surface } from '../test/releases/surface.ts'

const commit = execFileSync('git', ['rev-parse', '--short=7', 'HEAD'], { encoding: 'utf8' }).trim()
const path = join(import.meta.dirname, '..', 'test', 'releases', `${commit}.txt`)
writeFileSync(path, `${(await surface()).join('\n')}\n`)
console.log(`wrote ${path}`)
