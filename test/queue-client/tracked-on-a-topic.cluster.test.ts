// The library's tests once more, with jobs that are tracked on a topic. `../queues/tracked.cluster.test.ts` has their failovers and logins.

import { describe } from 'node:test'

process.env.DMQ_TEST_KIND = 'tracked'
// No suite is awaited: the run of a file ends whenever it has no test left, and would end before the next suite is there.
for (const name of [
  'control',
  'lists',
  'one-view',
  'one-view-changes',
  'random-calls',
  'schedule',
  'send',
  'tracked',
  'unique-ids',
  'whole-queue',
  'work',
])
  describe(`${name}, tracked on a topic`, async () => void (await import(`./${name}.cluster.test.ts`)))
