// The library's tests once more, at a node that passes each call on to the leader.

import { describe } from 'node:test'

process.env.DMQ_TEST_NODE = 'other'
// No suite is awaited: the run of a file ends whenever it has no test left, and would end before the next suite is there.
for (const name of ['schedule', 'send', 'work'])
  describe(`${name}, at another node`, async () => void (await import(`./${name}.cluster.test.ts`)))
