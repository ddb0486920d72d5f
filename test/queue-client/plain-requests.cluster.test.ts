// The library's tests once more, as behind a proxy that does not upgrade.

import { describe } from 'node:test'

process.env.DMQ_TEST_STREAM = 'off'
// No suite is awaited: the run of a file ends whenever it has no test left, and would end before the next suite is there.
for (const name of ['control', 'schedule', 'send', 'work'])
  describe(`${name}, with plain requests`, async () => void (await import(`./${name}.cluster.test.ts`)))
