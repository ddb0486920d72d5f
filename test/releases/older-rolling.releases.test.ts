import assert from 'node:assert/strict'
import { test } from 'node:test'
import { installed } from '../../harness/old-release.ts'
import { upgradeUnderLoad } from './rolling-upgrade.ts'

const v04 = installed('92e5dea')
const v05 = installed('d3448b3')
const v06 = installed('b0eede1')

test(
  'a rolling upgrade from 0.4 loses and doubles no job or schema, and takes no node for a stranger',
  { skip: v04.skip },
  () =>
    upgradeUnderLoad({
      program: v04.program,
      library: 'queue-client',
      laterCalls: connection => [
        () => connection.queue('mails').send('once', { id: 'once', unique: '1h' }),
        () => connection.queue('mails').repeat('leap', 'leap', { cron: '0 0 29 2 *' }),
        () => connection.queue('mails').remove({ partition: 0, offset: 0 }),
        () => connection.createQueue('mails', { maxRunningPerKey: 4 }),
      ],
    }),
)

test(
  'a rolling upgrade from 0.5 loses and doubles no job or schema, and takes no node for a stranger',
  { skip: v05.skip },
  () =>
    upgradeUnderLoad({
      program: v05.program,
      library: 'clients/queue-library',
      async beforeUpgrade(dmq) {
        const reports = await dmq.createQueue('reports')
        assert.equal((await reports.job(await reports.send('found')))?.value, 'found')
      },
      laterCalls: dmq => [
        () => dmq.createQueue('later', { track: true }),
        () => dmq.queue('later').send(1, { priority: 1 }),
      ],
    }),
)

test(
  'a rolling upgrade from 0.6 loses and doubles no job or schema, and takes no node for a stranger',
  { skip: v06.skip },
  () =>
    upgradeUnderLoad({
      program: v06.program,
      library: 'clients/queue-library',
      laterCalls: dmq => [() => dmq.createQueue('later', { direct: true })],
    }),
)
