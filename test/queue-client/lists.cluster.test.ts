import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import type { JobInfo, Queue } from '../../packages/dmq-queue/src/index.ts'
import { failureOf, Scene } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start()
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const newQueue = async (): Promise<Queue<number>> => scene.connect().queue(await scene.newQueue())
const valuesOf = (jobs: readonly JobInfo<number>[]) => jobs.map(({ value }) => value)
const upTo = (length: number): number[] => Array.from({ length }, (_, i) => i)

test('jobs(): a page is a plain array that names the next one, and an iteration goes through all', async () => {
  const queue = await newQueue()
  const later = (value: number) => ({ delay: `${value}h` })
  await queue.sendMany(upTo(130).map(value => ({ value, ...(value >= 60 && later(value)) })))
  assert.deepEqual(valuesOf(await queue.jobs({ state: 'scheduled' })), upTo(130).slice(60))
  const all = upTo(130)
  const first = await queue.jobs()
  const second = await queue.jobs({ after: first.next })
  assert.deepEqual([first.length, valuesOf([...first, ...second]), second.next], [100, all, null])
  assert.deepEqual([first, first.isComplete], [[...first], true])
  assert.deepEqual(valuesOf(await Array.fromAsync(queue.jobs())), all)
  assert.deepEqual(valuesOf(await Array.fromAsync(queue.jobs({ limit: 3 }))), upTo(3))
})

test('jobs(): a bad filter fails the page and the iteration', async () => {
  const queue = await newQueue()
  assert.match((await failureOf(queue.jobs({ limit: 0 }))).message, /limit is 0/)
  assert.match(
    (await failureOf(Array.fromAsync(queue.jobs({ after: 'x' })))).message,
    /after is not the `next`/,
  )
})
