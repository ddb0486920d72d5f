import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../test/harness/program.ts'
import { commandsPage } from './commands-page.ts'
import { withConfigTables } from './configs-page.ts'
import { libraryPage } from './library-page.ts'
import { restPage } from './rest-page.ts'

const CONFIGS = 'docs/reference/configs.md'

/** By path: a function that returns what the page should have now. */
export const PAGES: Readonly<Record<string, () => string>> = {
  // The package has a copy of this page, so it links to no other.
  'docs/reference/dmq-queue.md': () =>
    libraryPage(
      'The dmq-queue library',
      'Everything that `dmq-queue` exports, for sending jobs and running workers. The package of the server exports the same as `dmq/queue`. Begin with [connect](#connect).',
      { 'dmq-queue': join(root, 'src/clients/queue-library/index.ts') },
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
  [CONFIGS]: () => withConfigTables(readFileSync(join(root, CONFIGS), 'utf8')),
}
