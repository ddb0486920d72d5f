// Looks at a queue in each way that shows its jobs.

import type { JobInfo } from '../../../packages/dmq-queue/src/index.ts'
import { type Counts, type Details, type Listed, STATES, type State, type View } from '../history.ts'
import { hasSchedulers, QUEUES } from '../world.ts'
import type { Json, Scene, Value } from './scene.ts'

export type Depth = { readonly isClose?: boolean; readonly hasMetrics?: boolean }

/** As `dmq queue describe` and the console get it. */
export async function described(scene: Scene, queue: string): Promise<Json> {
  return (await scene.get(`${scene.cluster.restUrl}/api/v1/metadata/queues/${queue}`)).json()
}

export async function viewOf(scene: Scene, queue: string, { isClose, hasMetrics }: Depth): Promise<View> {
  const ballast = queue === 'main' ? scene.ballast : 0
  const without = (counts: Partial<Counts>): Partial<Counts> => ({
    ...counts,
    scheduled: counts.scheduled! - ballast,
  })
  const [lists, counts, view] = await Promise.all([
    Promise.all(STATES.map(state => listOf(scene, queue, state))),
    scene.queue(queue).counts(),
    described(scene, queue),
  ])
  const ways: Record<string, Partial<Counts>> = {
    'counts()': without(counts as Counts),
    'dmq queue describe': without(view.phases),
  }
  if (hasMetrics) ways['the metrics'] = without(await metricsOf(scene, queue))
  if (isClose && ballast === 0) ways['the list of all jobs'] = countsOf(await listOf(scene, queue, 'all'))
  if (isClose) {
    const { count, cancelled = 0 } = await scene.dmq('queue', 'redrive', queue, '--dry-run')
    ways['the preview of a redrive'] = { dead: count + cancelled }
  }
  return {
    jobs: lists.flat(),
    counts: ways,
    settings: view.settings,
    isBullmq: view.isBullmq,
    isPaused: view.isPaused,
    unread: counts.unread,
    oldestMs: Math.max(view.oldestAvailableMs, view.oldestBlockedMs ?? 0),
    links: view.ofStatuses?.flows?.children ?? 0,
    nextCronAt: view.schedule?.nextRunAt ?? null,
    ...(hasSchedulers(scene.world) && { schedulers: await schedulersOf(scene, queue) }),
    ...(isClose && { details: await detailsOf(scene, queue, ballast) }),
  }
}

async function schedulersOf(scene: Scene, queue: string): Promise<string[]> {
  return (await scene.bullQueue(queue).getJobSchedulers()).map(({ key }) => key)
}

/** Resolves with the names of the unfinished jobs of the operator's queues. */
export async function unfinishedNames(scene: Scene): Promise<string[]> {
  const lists = QUEUES.map(queue => Array.fromAsync(scene.queue(queue).jobs({ limit: 1_000 })))
  return (await Promise.all(lists)).flat().map(({ value }) => value!.job)
}

async function listOf(scene: Scene, queue: string, state: State | 'all'): Promise<Listed[]> {
  const jobs: Listed[] = []
  for (let after: string | null | undefined; after !== null;) {
    const page: Awaited<ReturnType<ReturnType<Scene['queue']>['jobs']>> = await scene
      .queue(queue)
      .jobs({ state, after, limit: 1_000 })
    // The jobs that fill the node are due after all others.
    const own = page.filter(({ value }) => typeof value !== 'number')
    const dying = own.some(({ phase }) => phase === 'dead') ? await dyingIn(scene, queue) : []
    jobs.push(...own.map(job => listedOf(job, dying.includes(job.value!.job))))
    after = own.length < page.length ? null : page.next
  }
  return jobs
}

/** Returns the names of the dead jobs whose dead letters are not written yet. Only the routes tell those. */
async function dyingIn(scene: Scene, queue: string): Promise<string[]> {
  const url = `${scene.cluster.restUrl}/api/v1/metadata/queues/${queue}/search?state=dead&limit=1000`
  const { jobs }: Json = await (await scene.get(url)).json()
  return jobs.flatMap(({ state, record }: Json) => (state === 'dying' ? JSON.parse(record.value).job : []))
}

function listedOf(
  { value, id, runId, attempts, phase, blockedBy, key, priority, dueAt, reason }: JobInfo<Value>,
  isDying: boolean,
): Listed {
  // Until its dead letter is written, a job is on its way.
  const shown = phase === 'dead' && isDying ? 'running' : (phase as State)
  return {
    name: value!.job,
    id,
    runId: runId!,
    state: shown,
    attempts,
    waitsForChildren: blockedBy === 'children',
    key,
    priority,
    dueAt,
    reason,
  }
}

function countsOf(jobs: readonly Listed[]): Partial<Counts> {
  return Object.fromEntries(STATES.map(state => [state, jobs.filter(one => one.state === state).length]))
}

async function metricsOf(scene: Scene, queue: string): Promise<Partial<Counts>> {
  const text = await (await scene.get(`${scene.cluster.restUrl}/metrics`)).text()
  const countOf = (state: State): number =>
    Number(
      new RegExp(`^dmq_queue_phase_jobs\\{queue="${queue}",phase="${state}"\\} (\\d+)`, 'm').exec(
        text,
      )?.[1] ?? -1,
    )
  return Object.fromEntries(STATES.map(state => [state, countOf(state)]))
}

async function detailsOf(scene: Scene, queue: string, ballast: number): Promise<Details> {
  const { world } = scene
  const { findings }: { findings: { code: string; what: string; because: unknown[] }[] } = await scene.dmq(
    'explain',
    'queue',
    queue,
  )
  const preview = await scene.dmq('queue', 'purge', queue)
  const keys: { key: string | null }[] = await scene
    .dmq('queue', 'keys', queue, '--limit', '100')
    .then(told => told.keys ?? told)
  const crons: { name: string; lastRun: { dueAt: number } | null; lastOutcome: string }[] = world.has.cron
    ? await scene.dmq('cron', 'list', queue)
    : []
  return {
    explained: { codes: findings.map(({ code }) => code), text: findings.map(({ what }) => what).join('. ') },
    purgePreview: preview.jobs + preview.scheduled - ballast,
    keys: keys.map(({ key }) => key),
    crons: crons.flatMap(({ name, lastRun, lastOutcome }) =>
      lastRun ? { name, dueAt: lastRun.dueAt, outcome: lastOutcome } : [],
    ),
  }
}
