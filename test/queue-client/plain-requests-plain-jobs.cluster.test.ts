// As `plain-requests.cluster.test.ts`, with plain jobs: their tickets travel in the headers of responses.

import { describe } from 'node:test'

process.env.DMQ_TEST_KIND = 'plain'
process.env.DMQ_TEST_STREAM = 'off'
// No suite is awaited: the run of a file ends whenever it has no test left, and would end before the next suite is there.
for (const name of ['send'])
  describe(`${name}, with plain jobs and plain requests`, async () =>
    void (await import(`./${name}.cluster.test.ts`)))
