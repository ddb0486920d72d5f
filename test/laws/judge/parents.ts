// A parent's handler begins only when its children have succeeded, or its own options allow less. And it waits no longer than that.

import type { Job, Run, Standstill } from '../history.ts'
import type { Facts } from './facts.ts'
import { type Breach, breach, type Law } from './law.ts'

export const PARENTS: Law = {
  name: 'Parents wait',
  clauses: { parentBeginsAfterChildren, blockedParentHasItsCause },
}

function* parentBeginsAfterChildren(facts: Facts): Iterable<true | Breach> {
  for (const parent of facts.jobs)
    for (const run of facts.runsOf(parent)) {
      const children = facts
        .childrenOf(parent)
        .filter(child => !child.isAddedLater || (run.waits > 0 && facts.sendOf(child).outcome !== 'refused'))
      if (children.length === 0) continue
      const mayHaveFailed = (child: Job): boolean =>
        facts.mayHaveDied(child, run.begun) || facts.mayBeRemoved(child, run.begun)
      const isReleased = children.some(child => child.ifFailed === 'runParent' && mayHaveFailed(child))
      const open = children.filter(
        child =>
          !hasSucceeded(facts, child, run) &&
          !(child.ifFailed === 'ignore' && mayHaveFailed(child)) &&
          !isDroppedByBullmq(facts, child, run),
      )
      const causes = open
        .slice(0, 1)
        .flatMap(child => [...facts.removalsOf(child), ...facts.retriesOf(child)])
      // As on Redis, BullMQ's own retry of a failed parent runs it at once, also without the children that are still open.
      const isRetried = facts
        .retriesOf(parent)
        .some(({ isOfBullmq, asked }) => isOfBullmq && asked < run.begun)
      yield isReleased ||
        (isRetried && children.some(mayHaveFailed)) ||
        open.length === 0 ||
        breach(
          `${parent.name} has begun before ${open[0]!.name} has succeeded`,
          [parent, open[0]!],
          ...causes,
        )
    }
}

function hasSucceeded(facts: Facts, child: Job, { begun }: Run): boolean {
  return facts.runsOf(child).some(({ end }) => end?.outcome === 'succeeded' && end.at < begun)
}

/** As on Redis, BullMQ's own calls take a child from its parent. */
function isDroppedByBullmq(facts: Facts, child: Job, { begun }: Run): boolean {
  return (
    child.way === 'bullmq' &&
    facts.removalsOf(child).some(({ isOfBullmq, asked }) => isOfBullmq && asked < begun)
  )
}

function* blockedParentHasItsCause(facts: Facts): Iterable<true | Breach> {
  for (const standstill of facts.standstills)
    for (const parent of facts.listableJobs.filter(
      job => facts.listedAt(standstill, job)?.waitsForChildren,
    )) {
      const children = facts.childrenOf(parent).filter(child => facts.sendOf(child).asked < standstill.at)
      const dead = children.find(
        child => child.ifFailed === 'failParent' && facts.listedAt(standstill, child)?.state === 'dead',
      )
      yield (dead === undefined && children.some(child => holdsUp(facts, child, standstill))) ||
        breach(
          `${parent.name} waits for ${dead ? 'a child that has failed it' : 'no child'}`,
          [parent, ...(dead ? [dead] : children)],
          ...facts.retriesOf(parent),
          standstill,
        )
    }
}

function holdsUp(facts: Facts, child: Job, standstill: Standstill): boolean {
  if (facts.isUnfinishedAt(standstill, child) || facts.mayWaitForRoom(child, standstill)) return true
  // BullMQ's parents also wait for a child that has failed them once.
  const isPatient = child.ifFailed === 'wait' || child.way === 'bullmq'
  return isPatient && facts.listedAt(standstill, child)?.state !== 'completed'
}
