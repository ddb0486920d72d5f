import { test } from 'node:test'
import { installed } from '../harness/old-release.ts'
import { LAST_RELEASE } from './releases.ts'
import { upgradeUnderLoad } from './rolling-upgrade.ts'

const { program, skip } = installed(LAST_RELEASE)

test(
  'a rolling upgrade from the last release loses and doubles no record, job or schema, and takes no node for a stranger',
  { skip },
  () => upgradeUnderLoad(program),
)
