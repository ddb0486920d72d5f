import { RELEASES } from './releases.ts'
import { testDataOf } from './stored/opens.ts'

for (const name of RELEASES) testDataOf(name)
