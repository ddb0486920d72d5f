// npm run laws: runs test/laws/main.ts with the cluster and the commands as they are published.
import { runAll } from './run.ts'
import { useBundles } from './use-bundles.ts'

await useBundles()
runAll([['node', 'test/laws/main.ts', ...process.argv.slice(2)]])
