import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../harness/program.ts'
import type { Redis } from '../harness/redis.ts'

/** Returns the manual's script that moves the queue `emails`, with the address of this Redis. */
export function moveScript({ connection }: Redis): string {
  const page = readFileSync(join(root, 'docs/using/moving-from-redis.md'), 'utf8')
  return /```js\n(.*?)```/s.exec(page)![1]!.replace(/(?<=const connection = ).*/, JSON.stringify(connection))
}
