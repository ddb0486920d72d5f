import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Setting } from 'dmq-wire/base/queue-settings'
import { root } from '../../test/harness/program.ts'
import { commandsPage } from './commands-page.ts'
import { withConfigTables } from './configs-page.ts'
import { libraryPage } from './library-page.ts'
import { restPage } from './rest-page.ts'
import { withSettingTypes } from './setting-types.ts'

const CONFIGS = 'docs/reference/configs.md'

const read = (path: string): string => readFileSync(join(root, path), 'utf8')

function typesWith(field: keyof Setting, path: string): Record<string, () => string> {
  return { [path]: () => withSettingTypes(read(path), field) }
}

/** By path: a function that returns what the file should have now. The types come first, since pages are made of them. */
export const PAGES: Readonly<Record<string, () => string>> = {
  ...typesWith('about', 'packages/dmq-queue/src/types.ts'),
  ...typesWith('about', 'src/testing/types.ts'),
  ...typesWith('isForBullmq', 'packages/dmq-bullmq/src/types.ts'),
  // The package has a copy of this page, so it links to no other.
  'docs/reference/dmq-queue.md': () =>
    libraryPage(
      'The dmq-queue library',
      'Everything that `dmq-queue` exports, for sending jobs and running workers. The package of the server exports the same as `dmq/queue`. Begin with [connect](#connect).',
      { 'dmq-queue': join(root, 'packages/dmq-queue/src/index.ts') },
    ),
  'docs/reference/testing.md': () =>
    libraryPage(
      'The dmq/testing library',
      'Everything that `dmq/testing` exports, for running a cluster inside a test. Begin with [startCluster](#startcluster). [The dmq-queue library](dmq-queue.md) sends jobs to such a cluster.',
      {
        'dmq/testing': join(root, 'src/testing/index.ts'),
        'dmq/testing/global': join(root, 'src/testing/global.ts'),
      },
    ),
  'docs/reference/commands.md': commandsPage,
  'docs/reference/rest.md': restPage,
  [CONFIGS]: () => withConfigTables(read(CONFIGS)),
}
