// The library's tests once more, with plain jobs on a topic.

import { describe } from 'node:test'

process.env.DMQ_TEST_KIND = 'plain'
// No suite is awaited: the run of a file ends whenever it has no test left, and would end before the next suite is there.
for (const name of [
  'control',
  'failover',
  'lists',
  'one-view',
  'one-view-changes',
  'outlived',
  'random-calls',
  'schedule',
  'secure',
  'send',
  'shared-ids',
  'stream',
  'unique-ids',
  'whole-queue',
  'work',
])
  describe(`${name}, with plain jobs`, async () => void (await import(`./${name}.cluster.test.ts`)))
