// npm run check: types, lint and format. npm run format fixes what it can.
import { runAll } from './run.ts'

const write = process.argv.includes('--write')
runAll([
  ['biome', 'check', '--error-on-warnings', ...(write ? ['--write'] : [])],
  ['tsc', '-p', 'tsconfig.json'],
  ['tsc', '-p', 'src/clients/console/tsconfig.json'],
])
