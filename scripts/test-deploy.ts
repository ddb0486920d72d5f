// npm run test-deploy: tests the files of deploy/ with real tools, in namespaces and on a real Kubernetes. Needs Linux and root.
// npm run test-deploy -- FILE ...: only these files. --test-name-pattern=... before them chooses tests.
import { execFileSync } from 'node:child_process'
import { globSync } from 'node:fs'
import { runAll } from './run.ts'

const KUBERNETES = 'test/deploy/kubernetes.kubernetes.test.ts'

const named = process.argv.slice(2)
const others = globSync('test/deploy/*.test.ts', { exclude: [KUBERNETES] }).sort()
// Kubernetes needs the machine for itself.
const runs = named.length > 0 ? [named] : [others, [KUBERNETES]]
const hasKubernetes = runs.flat().some(file => file.endsWith('.kubernetes.test.ts'))
execFileSync('.ci/deploy-tools', hasKubernetes ? ['kubernetes'] : [], { stdio: 'inherit' })
runAll(runs.map(files => ['node', 'scripts/test.ts', ...files]))
