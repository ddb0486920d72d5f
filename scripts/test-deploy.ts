// npm run test-deploy: tests the files of deploy/ with real tools, and runs their commands in network namespaces. Needs Linux and root.
import { execFileSync } from 'node:child_process'
import { globSync } from 'node:fs'
import { runAll } from './run.ts'

execFileSync('.ci/deploy-tools', { stdio: 'inherit' })
runAll([['node', 'scripts/test.ts', ...globSync('test/deploy/*.long.ts').sort()]])
