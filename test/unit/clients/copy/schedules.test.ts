import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Read, Source, SourceTopic, Wanted } from '../../../../src/clients/copy/ends.ts'
import { Later } from '../../../../src/clients/copy/patience.ts'
import { queueLogConfig } from '../../../../src/shared/metadata/schedule-topic.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { backUp, copied, folderOn, newCopy, OneTopic, saved, verified } from './scene.ts'

const HOUR_MS = 3_600_000

/** The schedule `t`, which has only tombstones, and its target `jobs`. */
class Firing implements Source {
  readonly isCluster = true
  readonly schedule = Object.assign(new OneTopic(), { config: queueLogConfig('jobs') })
  readonly jobs = new OneTopic()
  /** True: a job is delivered in the middle of each look, and before each read. */
  isBusy = false

  fire(): this {
    this.jobs.add(['job'])
    this.schedule.add(['tombstone'])
    return this
  }

  #named(name: string): OneTopic {
    return name === 't' ? this.schedule : this.jobs
  }

  async topics(): ReturnType<Source['topics']> {
    const jobs = { ...(await this.jobs.topics()).topics[0]!, name: 'jobs' }
    if (this.isBusy) this.fire()
    return { topics: [(await this.schedule.topics()).topics[0]!, jobs], refused: [] }
  }

  /** As a broker does, it gives all that it has. */
  async read(wanted: readonly Wanted[]): Promise<Read[]> {
    if (this.isBusy) this.fire()
    return wanted.map(({ topic, offset }) => {
      const { batches, stable, end } = this.#named(topic)
      const all = batches.slice(offset, stable ?? end).map(batch => Buffer.from(batch))
      return { kind: 'batches', batches: all, aborted: [] }
    })
  }

  facts = ({ name }: SourceTopic) => this.#named(name).facts()
  groups = async () => []
  settings = async () => []
  close(): void {}
}

/** Notes after each append how many tombstones the target has without their jobs. */
async function watchedTarget({ takesJobs = true } = {}) {
  const target = await folderOn(new MemoryDisk())
  const seen = { t: 0, jobs: 0, lost: 0 }
  const append = target.append.bind(target)
  target.append = async (topic, origin, pieces) => {
    if (topic === 'jobs' && !takesJobs) throw new Later('it has no leader')
    const answers = await append(topic, origin, pieces)
    seen[topic as 't' | 'jobs'] = answers[0]!.end!
    seen.lost = Math.max(seen.lost, seen.t - seen.jobs)
    return answers
  }
  return { target, seen }
}

test('at no moment has a copy the tombstone of a job that its target lacks', async () => {
  for (const isFollowing of [false, true]) {
    const source = Object.assign(new Firing().fire(), { isBusy: true })
    const { target, seen } = await watchedTarget()
    const copy = newCopy(source, target, { isFollowing })
    for (let round = 0; round < 3; round++) {
      const { end } = source.schedule
      await copy.plan()
      await copy.run()
      assert.deepEqual([copy.faults, seen.lost, seen.t >= end], [[], 0, true])
    }
  }
})

test('a schedule waits for a target that is not copied', async () => {
  const { target, seen } = await watchedTarget({ takesJobs: false })
  const { faults, notes } = await copied(new Firing().fire(), target, { timeoutMs: 1_000 })
  assert.match(faults.join(), /^jobs-0 is not copied/)
  assert.match(notes.join(), /t-0: it waits for the copy of its target/)
  assert.equal(seen.t, 0)
})

test('a schedule waits for a topic to which its jobs publish, and for no other', async () => {
  for (const [outputs, tombstones] of [
    ['mails,jobs', 0],
    ['*', 0],
    ['jobs-2', 1],
  ] as const) {
    const source = new Firing().fire()
    source.schedule.config = { ...queueLogConfig('other'), 'dmq.queue.outputs': outputs }
    source.jobs.stable = 0
    const { target, seen } = await watchedTarget()
    await copied(source, target, { timeoutMs: 1_000 })
    assert.equal(seen.t, tombstones, outputs)
  }
})

test('a copy that is under way learns of a new topic to which jobs publish before it takes those jobs', async () => {
  const source = new Firing().fire()
  source.schedule.config = queueLogConfig('other')
  const { target, seen } = await watchedTarget()
  const copy = newCopy(source, target, { timeoutMs: 1_000 })
  await copy.plan()
  await copy.run()
  source.schedule.config = { ...source.schedule.config, 'dmq.queue.outputs': 'jobs' }
  source.fire().jobs.stable = 1
  await copy.plan()
  await copy.run()
  assert.deepEqual([seen.t, seen.jobs], [1, 1])
})

test('a schedule waits for a transaction that is open in its target, up to the timeout', async () => {
  const source = new Firing().fire()
  source.jobs.stable = 0
  const { target, seen } = await watchedTarget()
  const { faults } = await copied(source, target, { timeoutMs: 1_000 })
  assert.match(faults.join(), /^t-0 is not copied: .* an open transaction in jobs-0/)

  const topics = source.jobs.topics.bind(source.jobs)
  let looks = 0
  source.jobs.topics = () => {
    if (++looks === 4) source.jobs.stable = null
    return topics()
  }
  assert.deepEqual([(await copied(source, target)).faults, seen], [[], { t: 1, jobs: 1, lost: 0 }])
})

test('a backup drops the jobs whose tombstones it may have missed, and those that were purged', async () => {
  const disk = new MemoryDisk()
  const source = Object.assign(new OneTopic(), { config: queueLogConfig('jobs') })
  const savedAfter = async (hours: number) => {
    const { faults } = await backUp(source, disk, { now: () => hours * HOUR_MS })
    assert.deepEqual([faults, (await verified(disk)).faults], [[], []])
    return (await saved(disk)).records
  }
  for (const value of ['fired', 'waits', 'b', 'cancelled', 'c']) source.add([value])
  await savedAfter(0)
  source.batches = source.batches.filter((_, offset) => offset !== 0 && offset !== 3)
  assert.equal((await savedAfter(23)).length, 5)

  source.end += 2
  source.add(['new'])
  assert.deepEqual(await savedAfter(48), ['1:waits', '2:b', '4:c', '7:new'])

  source.start = source.end
  source.add(['after'])
  assert.deepEqual(await savedAfter(49), ['8:after'])
})
