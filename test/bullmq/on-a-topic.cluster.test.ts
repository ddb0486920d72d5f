// The backend's tests once more, with queues that are not direct.

import { describe } from 'node:test'

process.env.DMQ_TEST_KIND = 'tracked'
// No suite is awaited: the run of a file ends whenever it has no test left, and would end before the next suite is there.
for (const name of ['backend', 'handlers', 'schedulers'])
  describe(`${name}, on a topic`, async () => void (await import(`./${name}.cluster.test.ts`)))
