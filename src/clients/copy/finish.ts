// The cut-over. It is judged by the result: the ends of the target's logs against the source's, and the groups that the
// target shows against those that the source shows.
import { FatalError, messageOf } from 'dmq-wire/base/errors'
import { inParallel } from '../../shared/base/in-parallel.ts'
import { sleep } from '../../shared/io/clock.ts'
import type { CopiedGroup } from '../../shared/protocol/rest/copy-schemas.ts'
import type { Copy } from './copy.ts'
import { nameOf } from './ends.ts'
import { listed } from './listed.ts'
import { matches } from './options.ts'
import { GaveUp } from './patience.ts'
import { TOPICS_AT_ONCE } from './planner.ts'

/** A source that has changed during the run has to stand still for this long. A moment of rest does not show that its clients are stopped. */
const QUIET_MS = 5_000

/** Each list has obstacles of one kind. More copying removes those of `behind`, and none of `lasting`. */
type Obstacles = { readonly behind: readonly string[][]; readonly lasting: readonly string[][] }

const countOf = (kinds: readonly string[][]): number => kinds.flat().length
const textOf = ({ behind, lasting }: Obstacles): string =>
  [...lasting, ...behind]
    .filter(kind => kind.length > 0)
    .map(listed)
    .join('; ')

/** Opens the topics, if the target has everything of the source. Throws {@link FatalError}, which names every obstacle. */
export async function finish(copy: Copy): Promise<void> {
  const { target, outages, options } = copy
  let found = await settle(copy)
  if (countOf(found.behind) > 0 && countOf(found.lasting) === 0) {
    await copy.plan()
    const quietUntil = options.clock.monotonic() + QUIET_MS
    await copy.run()
    await sleep(options.clock, Math.max(0, quietUntil - options.clock.monotonic()))
    found = await settle(copy)
  }
  if (textOf(found) !== '')
    throw new FatalError(`no topic is opened: ${textOf(found)}. Fix that, and run this again`)
  if (!target.isCluster) return

  await inParallel(copy.topics, TOPICS_AT_ONCE, ({ topic }) =>
    outages.retry(() => target.promote(topic.name)),
  )
  await outages.retry(() => target.assertPromoted())
  await assertNothingCameLate(copy)
}

/** Sets the groups exactly, and compares the two ends. */
async function settle(copy: Copy): Promise<Obstacles> {
  const { groupCopy, outages, options } = copy
  await copy.rereadEnds()
  const before = await groupsAtTarget(copy)
  const groups = groupCopy.expected.filter(
    ({ groupId, offsets }) => offsets.length > 0 || before.has(groupId),
  )
  const { withMembers } = await outages.retry(() => groupCopy.set(groups, true))
  await outages.retry(() => copy.target.commit({}))
  if (copy.target.isCluster) await copy.planner.nameConfigDifferences()

  const { behind, lasting } = await compare(copy, withMembers)
  const atSource = new Set(groupCopy.all.map(({ groupId }) => groupId))
  for (const groupId of before.keys())
    if (copy.target.isCluster && !atSource.has(groupId))
      options.tell(
        `group ${groupId} has offsets at the target, and the source shows no such group. They stay`,
      )
  return { behind, lasting: [...lasting, withMembers.map(id => `group ${id} has members at the target`)] }
}

/** `leftAlone`: groups that are not compared. */
async function compare(copy: Copy, leftAlone: readonly string[]): Promise<Obstacles> {
  // A copy up to a time is meant to end before its source does.
  const isLive = copy.options.until === undefined
  if (isLive) await copy.groupCopy.read()
  const { behind, open } = await compareEnds(copy, isLive)
  const there = await groupsAtTarget(copy)
  const differing = copy.groupCopy.expected
    .filter(({ groupId }) => !leftAlone.includes(groupId))
    .flatMap(group => groupDifference(group, there.get(group.groupId) ?? []) ?? [])
    .concat(copy.groupCopy.shares.differences(copy.groups))
  const live = isLive ? copy.groups : []
  // Workers that have just stopped still count for a moment, so waiting may remove this.
  const working = live
    .filter(({ shares }) => shares?.hasWorkers)
    .map(
      ({ groupId }) => `the queue ${groupId} has workers at the source, or its leader there does not answer`,
    )
  return {
    behind: [behind, differing, working],
    lasting: [
      copy.faults,
      open,
      live
        .filter(({ hasMembers }) => hasMembers)
        .map(({ groupId }) => `group ${groupId} has members at the source`),
      live
        .filter(({ isInTransaction }) => isInTransaction)
        .map(({ groupId }) => `group ${groupId} has offsets in an open transaction at the source`),
    ],
  }
}

async function compareEnds(copy: Copy, isLive: boolean): Promise<{ behind: string[]; open: string[] }> {
  const behind: string[] = []
  const open: string[] = []
  for (const { name: topic, partitions } of await copy.planner.lookAtSource(() => true)) {
    if (copy.planner.isLeftOut(topic)) continue
    for (const [partition, { end, written, away }] of partitions.entries()) {
      const name = nameOf({ topic, partition })
      const copied = copy.planner.topic(topic)?.partitions[partition]
      // These two are faults already.
      if (away !== undefined || copied?.fault != null) continue
      if (isLive && end < written) open.push(`${name} has an open transaction at the source`)
      if (copied?.end == null) behind.push(`${name} is not copied yet`)
      else if (isLive ? copied.end !== end : !copied.isWhole)
        behind.push(`${name} ends at offset ${end} at the source, and at ${copied.end} in the copy`)
    }
  }
  return { behind, open }
}

/** Returns the offsets that the wanted groups have in the copies. */
async function groupsAtTarget({
  target,
  outages,
  options,
  topics,
}: Copy): Promise<Map<string, CopiedGroup['offsets']>> {
  const patterns = options.groups
  if (patterns === null) return new Map()
  const copies = new Set(topics.map(({ topic }) => topic.name))
  const all = await outages.retry(() => target.groups())
  return new Map(
    all
      .filter(({ groupId }) => matches(patterns, groupId))
      .map(({ groupId, offsets }) => [groupId, offsets.filter(({ topic }) => copies.has(topic))] as const)
      .filter(([, offsets]) => offsets.length > 0),
  )
}

function groupDifference({ groupId, offsets }: CopiedGroup, there: CopiedGroup['offsets']): string | null {
  const [wanted, found] = [offsets, there].map(all => new Map(all.map(one => [nameOf(one), one.offset])))
  const name = [...wanted!.keys(), ...found!.keys()].find(name => wanted!.get(name) !== found!.get(name))
  if (name === undefined) return null
  const here = wanted!.get(name) ?? 'no offset'
  const yonder = found!.get(name) ?? 'no offset'
  return `group ${groupId} is at ${here} in ${name} at the source, and at ${yonder} at the target`
}

/** A client may have written between the last comparison and the promotion. Nothing can be copied any more, but it must be told. */
async function assertNothingCameLate(copy: Copy): Promise<void> {
  if (!copy.source.isCluster || copy.options.until !== undefined) return
  const late = await compare(copy, []).then(textOf, error => {
    if (!(error instanceof GaveUp)) throw error
    return `the last comparison has failed: ${messageOf(error)}`
  })
  if (late !== '')
    throw new FatalError(`the topics are open, but the copy may lack what came in the last moment: ${late}`)
}
