// Finds all that DMQ cannot take, and changes nothing. It is the dry run, and the first step of a move.

import { randomUUID } from 'node:crypto'
import { inspect } from 'node:util'
import { type JobScheduler, schedulerJobId } from 'dmq-wire/rest/bullmq-schedulers'
import type { ChangeOf } from 'dmq-wire/rest/job-change-schemas'
import type { Link } from '../link.ts'
import { schedulerCall } from '../refusals.ts'
import type { NotMovable } from '../types.ts'
import { batchesOf, type Copy, isOldRepeatable, type Move, noteOf, plansOf, schedulersOf } from './plan.ts'
import { cannotMove, reasonIn } from './refused.ts'
import type { StoredJob } from './source.ts'
import { Tally } from './tally.ts'

/** `others`: what the caller has found. Throws one error that names all. */
export async function check(move: Move, others: readonly NotMovable[]): Promise<Tally> {
  const tally = new Tally()
  const refused: NotMovable[] = []
  const sizes = new SizeProbe(move.link)
  const delayedRuns = new Map<string, StoredJob>()
  for (const batch of batchesOf(move.listing.jobs)) {
    const plans = await plansOf(move, batch)
    tally.add(plans)
    for (const plan of plans)
      if (plan.kind === 'refused') refused.push({ kind: 'job', id: plan.id, reason: plan.reason })
    const copies = plans.filter(plan => plan.kind === 'new')
    refused.push(...(await sizes.refusedOf(copies)))
    for (const { job } of copies)
      if (job.json.repeatJobKey && job.state === 'delayed' && !job.json.attemptsStarted)
        delayedRuns.set(job.json.repeatJobKey, job)
  }
  const ofSchedulers = (await schedulersOf(move)).flatMap(({ id, scheduler, inDmq }) => {
    tally.addScheduler(scheduler, inDmq)
    return inDmq === null ? faultsOf(id, scheduler, delayedRuns.get(id)) : []
  })
  const all = [...ofSchedulers, ...others, ...refused]
  if (all.length > 0) throw cannotMove(move.source.queue.name, all)
  return tally
}

function faultsOf(id: string, scheduler: JobScheduler, run: StoredJob | undefined): NotMovable[] {
  if (isOldRepeatable(scheduler)) return [oldRepeatable(id, scheduler, run)]
  try {
    noteOf(id, scheduler)
    return []
  } catch (error) {
    return [{ kind: 'job scheduler', id, reason: reasonIn(error) }]
  }
}

/** Under BullMQ 6 it would stop after a run, or lose its data. */
function oldRepeatable(key: string, { next, fields }: JobScheduler, run: StoredJob | undefined): NotMovable {
  const ofRun = (run?.json.opts as { repeat?: Record<string, unknown> } | undefined)?.repeat
  const stored = fields.name === undefined ? fieldsIn(key) : fields
  const repeat: Record<string, unknown> = ofRun ?? {
    ...stored,
    every: Number(stored.every),
    endDate: Number(stored.endDate),
  }
  const name = run?.json.name ?? stored.name!
  const removals = [
    `from.removeJobScheduler(${inspect(key)})`,
    ...(run === undefined || run.id === schedulerJobId(key, next) ? [] : [`from.remove(${inspect(run.id)})`]),
  ]
  const call = schedulerCall(`${repeat.key ?? repeat.jobId ?? name}`, name, repeat)
  return {
    kind: 'repeatable job',
    id: name,
    reason: `BullMQ 6 cannot repeat it. Let the new release call ${call}, and remove it with: ${removals.map(one => `await ${one}`).join('; ')}`,
  }
}

/** Up to BullMQ 5.9 a repeatable job is only this key, and its next run. */
function fieldsIn(key: string): Record<string, string> {
  const [, name = key, endDate = '', tz = '', timing = ''] =
    /^(.*):[^:]*:(\d*):([^:]*):([^:]*)$/s.exec(key) ?? []
  return { name, endDate, tz, [/^\d+$/.test(timing) ? 'every' : 'pattern']: timing }
}

/** Only the cluster knows how large a job of this queue may be. It is asked about each job that is larger than all that it has taken. */
class SizeProbe {
  readonly #link: Link
  #takenBytes = 0

  constructor(link: Link) {
    this.#link = link
  }

  async refusedOf(copies: readonly Copy[]): Promise<NotMovable[]> {
    const refused: NotMovable[] = []
    const sized = copies.map(copy => ({ ...copy, bytes: bytesOf(copy.add) }))
    for (const { job, add, bytes } of sized.sort((a, b) => b.bytes - a.bytes)) {
      if (bytes <= this.#takenBytes) break
      try {
        await this.#tryOut(add)
        this.#takenBytes = bytes
      } catch (error) {
        refused.push({ kind: 'job', id: job.id, reason: reasonIn(error) })
      }
    }
    return refused
  }

  /** The second change always fails, so the cluster takes back the first. It tells the earlier of their errors. */
  async #tryOut(add: ChangeOf<'add'>): Promise<void> {
    await this.#link.changeIf('manage', {}, [{ add }, { remove: { id: randomUUID() } }])
  }
}

/** The data counts as it is stored, without the escapes that it has in a request. */
function bytesOf({ value, ...status }: ChangeOf<'add'>): number {
  return Buffer.byteLength(`${value}`) + Buffer.byteLength(JSON.stringify(status))
}
