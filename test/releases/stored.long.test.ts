import { LAST_RELEASE } from './releases.ts'
import { testDataOf } from './stored/opens.ts'

testDataOf(LAST_RELEASE)
