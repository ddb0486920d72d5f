// As `other-node.cluster.test.ts`, with plain jobs: their calls and tickets go to the leaders of partitions, and not to that of the schedule.

import { describe } from 'node:test'

process.env.DMQ_TEST_KIND = 'plain'
process.env.DMQ_TEST_NODE = 'other'
// No suite is awaited: the run of a file ends whenever it has no test left, and would end before the next suite is there.
for (const name of ['schedule', 'send', 'work'])
  describe(`${name}, with plain jobs at another node`, async () =>
    void (await import(`./${name}.cluster.test.ts`)))
