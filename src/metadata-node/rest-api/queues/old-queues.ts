// Makes queues of the share groups that have been queues in an older release. Their leaders then migrate what is stored.

import { commandLine } from 'dmq-wire/base/command-line'
import { DmqError, nullIfRefused } from 'dmq-wire/base/errors'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import type { Permission } from 'dmq-wire/security/acl'
import { onGroup, onTopic } from 'dmq-wire/security/acl'
import { USER } from 'dmq-wire/security/caller'
import { inParallel } from '../../../shared/base/in-parallel.ts'
import type { Timer } from '../../../shared/io/clock.ts'
import { QUEUES_SUBSCRIBE, SERVED_FROM, supports, whyBelowFloor } from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import {
  awaitsMigration,
  groupsAwaitingMigration,
  whyStaysShareGroup,
} from '../../../shared/metadata/old-queues.ts'
import { MIGRATES } from '../../../shared/metadata/share-config.ts'
import { COPY_OF } from '../../../shared/metadata/topic-config.ts'
import type { OldQueue } from '../../../shared/protocol/rest/feature-schemas.ts'
import { authorize } from '../../../shared/security/authorizer.ts'
import type { Context, MonitorContext } from '../context.ts'
import { create, inTurn } from './create-queue.ts'
import { changeQueueConfig } from './group-config.ts'
import { planQueue } from './queue-plan.ts'
import { shareGroupFactsOf } from './views.ts'

const RETRY_MS = 500
const AT_ONCE = 4

/** Runs at the controller, for as long as a group is marked. So it also finishes what a restore, or an earlier controller, has begun. */
export class OldQueueMigration {
  readonly #context: Context
  readonly #onBug: (error: unknown) => void
  #timer: Timer | null = null
  #isStopped = false

  constructor(context: Context, onBug: (error: unknown) => void) {
    this.#context = context
    this.#onBug = onBug
    context.metadata.onChange(
      (_, changes) => changes.some(({ kind }) => kind === 'clusterSet') && this.look(),
    )
    this.look()
  }

  /** To be called when this node may have become the controller. */
  look(delayMs = 0): void {
    const {
      metadata: { image },
      clock,
    } = this.#context
    if (
      this.#timer !== null ||
      this.#isStopped ||
      !supports(image.cluster, QUEUES_SUBSCRIBE) ||
      groupsAwaitingMigration(image).length === 0
    )
      return
    this.#timer = clock.timer(delayMs, async () => {
      await this.#migrateAll().catch(this.#onBug)
      this.#timer = null
      this.look(RETRY_MS)
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  async #migrateAll(): Promise<void> {
    const context = this.#context
    await inParallel(groupsAwaitingMigration(context.metadata.image), AT_ONCE, async name => {
      if (context.controller.dutiesOrNull?.queueCreations.has(name) === false)
        await inTurn(context, name, () => migrate(context, name)).catch(nullIfRefused)
    })
  }
}

async function migrate(context: Context, name: string): Promise<void> {
  const { metadata, clock, timeoutMs } = context
  const facts = await shareGroupFactsOf(context, name)
  // A restore may not have brought all of its state yet.
  const isCopied = facts.topics
    .flatMap(topic => [topic, queueLogNameOf(topic)])
    .some(topic => metadata.image.topic(topic)?.config[COPY_OF])
  if (
    isCopied ||
    !awaitsMigration(metadata.image, name) ||
    (facts.topics.length === 0 && hasCopies(metadata.image))
  )
    return
  const write = { timeoutMs, by: 'the migration of queues' }
  if (whyStaysShareGroup(facts) !== null)
    return changeQueueConfig(context, name, { [MIGRATES]: 'false' }, write)
  await create(context, name, planQueue(metadata.image, { name }, facts.topics, clock.epoch()), write)
}

function hasCopies(image: Image): boolean {
  return image.topicNames.some(name => image.topic(name)!.config[COPY_OF])
}

/** Resolves with what a raise of the level would do to each queue of an older release. `shareGroups`: those that the operator keeps as they are. */
export async function previewOldQueues(
  context: MonitorContext,
  shareGroups: readonly string[],
): Promise<OldQueue[]> {
  const { image } = context.metadata
  const names = groupsAwaitingMigration(image)
  const unknown = shareGroups.find(name => !names.includes(name))
  if (unknown !== undefined)
    throw new DmqError(
      'INVALID_REQUEST',
      `${unknown} is to stay a share group, but this upgrade would not change it; expected one of: ${names.join(', ') || 'none'}`,
    )
  const isServed = whyBelowFloor(image.cluster) === null && names.length > 0
  const { groups = [] } = isServed ? await context.monitor.survey.fresh() : {}
  const all: OldQueue[] = []
  await inParallel(names, AT_ONCE, async name => {
    const facts = isServed ? await shareGroupFactsOf(context, name).catch(nullIfRefused) : null
    if (shareGroups.includes(name) && facts === null)
      throw new DmqError(
        'INVALID_REQUEST',
        `it is not known whether ${name} has jobs that a share group would never run. ${isServed ? 'Try again when its topics have leaders' : `First run: ${commandLine('features upgrade', [], { '--to': SERVED_FROM })}`}`,
      )
    if (shareGroups.includes(name) && facts?.hasOwnJobs)
      throw new DmqError(
        'INVALID_REQUEST',
        `${name} cannot stay a share group: it has tracked, unique or repeating jobs, which only a queue can have`,
      )
    const topic = facts?.topics[0] ?? (image.topic(name) === undefined ? null : name)
    const staysShareGroup = shareGroups.includes(name)
      ? 'that was asked for'
      : facts && whyStaysShareGroup(facts)
    const readers = groups
      .filter(one => one.name !== name && one.topics.includes(topic ?? ''))
      .map(one => one.name)
    const missingGrants = staysShareGroup === null ? missingGrantsOf(context, name, topic) : []
    all.push({ name, topic, staysShareGroup, readers, missingGrants })
  })
  return all.sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** Returns the commands that let users do in the log of a queue what they could do where its jobs have been. `topic` null: it is not known. */
function missingGrantsOf({ security: { table } }: Context, queue: string, topic: string | null): string[] {
  const log = queueLogNameOf(queue)
  // Those who log in with a certificate or a token are known only by their ACLs.
  const principals = new Set([
    ...table.users.keys().map(user => `${USER}${user}`),
    ...table.acls.all().map(acl => acl.principal),
  ])
  return [...principals].flatMap(principal => {
    const user = principal.startsWith(USER) ? principal.slice(USER.length) : principal
    const may = (need: Permission): boolean => authorize(table, { principal, address: '' }, need).isAllowed
    // A sender has needed nothing on the group.
    const isOfQueue = topic === queue || may(onGroup('DESCRIBE', queue))
    if (topic === null && !isOfQueue) return []
    const had = {
      READ: topic === null || (isOfQueue && may(onTopic('READ', queueLogNameOf(topic)))),
      WRITE: topic === null || [topic, queueLogNameOf(topic)].some(one => may(onTopic('WRITE', one))),
    }
    const lacking = (['READ', 'WRITE'] as const).filter(
      operation => had[operation] && !may(onTopic(operation, log)),
    )
    return lacking.length === 0
      ? []
      : commandLine('acl add', [user], { '--topic': log, '--operation': lacking.join().toLowerCase() })
  })
}
