import { test } from 'node:test'
import { assertSound } from './sound.ts'

/** For more: npm run simulate -- --brokers 6 --hosts. */
for (const seed of [1, 2, 3])
  test(`hosts: in seed ${seed}, the controller puts no two replicas of a partition on one`, async () => {
    await assertSound({ seed, brokers: 6, features: ['hosts'] })
  })
