// The library's tests once more, at a node that passes each call on to the leader.

import { describe } from 'node:test'

process.env.DMQ_TEST_NODE = 'other'
for (const name of ['schedule', 'send', 'work'])
  await describe(`${name}, at another node`, async () => void (await import(`./${name}.test.ts`)))
