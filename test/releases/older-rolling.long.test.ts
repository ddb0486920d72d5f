import { test } from 'node:test'
import { installed } from '../../harness/old-release.ts'
import { upgradeUnderLoad } from './rolling-upgrade.ts'

const { program, skip } = installed('92e5dea')

test(
  'a rolling upgrade from 0.4 loses and doubles no job or schema, and takes no node for a stranger',
  { skip },
  () =>
    upgradeUnderLoad({
      program,
      library: 'queue-client',
      laterCalls: connection => [
        () => connection.queue('mails').send('once', { id: 'once', unique: '1h' }),
        () => connection.queue('mails').repeat('leap', 'leap', { cron: '0 0 29 2 *' }),
        () => connection.queue('mails').remove({ partition: 0, offset: 0 }),
        () => connection.createQueue('mails', { maxRunningPerKey: 4 }),
      ],
    }),
)
