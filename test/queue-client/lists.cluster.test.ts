import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import type { JobInfo, Queue, QueueError } from '../../src/clients/queue-library/index.ts'
import { within } from '../harness/until.ts'
import { holdsOn, KIND, testOnce } from './kind.ts'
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
  const later = (value: number) => ({ delay: `${value}h`, track: value % 2 === 0 })
  await queue.sendMany(upTo(130).map(value => ({ value, ...(value >= 60 && later(value)) })))
  assert.deepEqual(valuesOf(await queue.jobs({ state: 'scheduled' })), upTo(130).slice(60))
  // A list of several states goes through one place after the other, and plain delayed jobs have their own.
  const delayed = (rest: number) => upTo(130).filter(value => value >= 60 && value % 2 === rest)
  const all = KIND === 'direct' ? upTo(130) : [...upTo(60), ...delayed(1), ...delayed(0)]
  const first = await queue.jobs()
  const second = await queue.jobs({ after: first.next })
  assert.deepEqual([first.length, valuesOf([...first, ...second]), second.next], [100, all, null])
  assert.deepEqual([first, first.isComplete], [[...first], true])
  assert.deepEqual(valuesOf(await Array.fromAsync(queue.jobs())), all)
  assert.deepEqual(valuesOf(await Array.fromAsync(queue.jobs({ limit: 3 }))), upTo(3))
})

testOnce('jobs(): a bad filter fails the page and the iteration', async () => {
  const queue = await newQueue()
  assert.match((await failureOf(queue.jobs({ limit: 0 }))).message, /limit is 0/)
  assert.match(
    (await failureOf(Array.fromAsync(queue.jobs({ after: 'x' })))).message,
    /after is not the `next`/,
  )
})

if (holdsOn(['plain'], 'a plain job has no status, and so no progress, log or new value'))
  test('progress of a plain job: fails if it is awaited, and else only tells onError, once', async () => {
    const queue = await newQueue()
    await queue.sendMany([{ value: 0 }, { value: 1 }])
    const codes: string[] = []
    const awaited = Promise.withResolvers<QueueError>()
    queue.work(
      async job => {
        if (job.value === 1) return awaited.resolve(await failureOf(job.progress(1)))
        void job.progress(50)
        void job.log('half')
        void job.update(2)
        return null
      },
      { onError: (error, job) => codes.push(`${job!.value} ${(error as QueueError).code}`) },
    )
    const { code, message } = await within('both have run', awaited.promise)
    assert.deepEqual([codes, code], [['0 NOT_TRACKED', '1 NOT_TRACKED'], 'NOT_TRACKED'])
    assert.match(message, /no status.*--direct/)
  })
