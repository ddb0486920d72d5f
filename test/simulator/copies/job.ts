import { nameOf } from '../../../src/clients/copy/ends.ts'
import type { TopicPartition } from '../../../src/shared/base/topic-partition.ts'
import type { Chance } from '../../harness/chance.ts'
import type { BrokerMachine } from '../brokers/broker-machine.ts'
import { flipBit } from '../brokers/disk-faults.ts'
import type { KafkaClient } from '../clients/kafka-client.ts'
import type { ClientsRun } from '../clients/run.ts'
import { excused } from '../excuses.ts'
import { checkCopy, checkMessage, groupFault } from '../invariants/copies.ts'
import { violated } from '../invariants/violation.ts'
import { GROUPS, LEDGER, TABLE } from './busy-source.ts'
import { Command, type CommandLine, FOLDER, type Kind, newUserMachine } from './command.ts'
import type { Copying } from './copying.ts'
import { type Held, heldInCluster, heldInFolder } from './held.ts'

/** The target neither compacts nor deletes, so that all it was given can be seen. */
const KEEP_ALL = { 'cleanup.policy': 'delete', 'retention.bytes': '-1' }
/** In peace, the first run may ask for --skip-lost, the second for --skip-damaged. */
const TRIES_IN_PEACE = 3
/** Its backlog may lie in a bucket, in objects of a record or two. */
const FOLLOW_IN_PEACE = { ms: 15_000, msPerOffset: 30 }
/** A coordinator that was deposed may show an old offset for this long. */
const GROUP_READ_MS = 60_000

export type JobPlan = {
  readonly to: CommandLine['to']
  readonly topics: readonly string[]
  /** Names at the target. */
  readonly renamed: Map<string, string>
}

/** What the source had at the moment for which a run answers. */
type Moment = { readonly time: number; readonly goals: ReadonlyMap<string, number> }

/** A user who copies some topics to one target, with one command after the other, and judges each that succeeds. */
export class Job {
  readonly #copying: Copying
  readonly #run: ClientsRun
  readonly #chance: Chance
  readonly #plan: JobPlan
  readonly #machine: BrokerMachine
  readonly #user: KafkaClient
  /** Topics whose deleted keys may live on in the copy, as a command has said. */
  readonly #warnedOf = new Set<string>()
  #skipsLost = false
  #skipsDamaged = false
  /** True: a topic may be open, so nothing more can be copied. */
  isOver = false

  constructor(copying: Copying, chance: Chance, plan: JobPlan) {
    const { run } = copying
    this.#copying = copying
    this.#run = run
    this.#chance = chance
    this.#plan = plan
    this.#machine = newUserMachine(run.timeline, chance.fork())
    this.#user = run.clients.newClient()
  }

  /** Runs one command, which may be slow, and may be killed. */
  async runInTrouble(): Promise<void> {
    const chance = this.#chance
    await this.#user.sleep(chance.exponential(700))
    if (this.#plan.to === 'folder' && chance.happens(0.15)) this.#rot()
    const kind = chance.pick<Kind>(['once', 'once', 'once', 'finish', 'finish', 'follow'])
    const endsAfterMs =
      kind === 'follow' ? chance.exponential(5_000) : chance.happens(0.3) ? chance.exponential(500) : null
    const isKilled = kind !== 'follow' || chance.happens(0.5)
    await this.#command(kind, {
      timeoutMs: chance.pick([3_000, 10_000]),
      bytesPerSecond: chance.pick([undefined, 3_000, 10_000]),
      ...(endsAfterMs !== null && { end: { afterMs: endsAfterMs, isKilled } }),
    })
  }

  /** Whatever has happened before, each kind of command has to succeed now. */
  async runInPeace(): Promise<void> {
    const kinds: Kind[] = this.#chance.happens(0.5) ? ['follow', 'finish'] : ['once', 'finish']
    for (const kind of this.isOver ? [] : kinds) {
      const afterMs =
        FOLLOW_IN_PEACE.ms + FOLLOW_IN_PEACE.msPerOffset * Math.max(0, ...this.#moment().goals.values())
      const end = kind === 'follow' ? { end: { afterMs, isKilled: false } } : {}
      for (let left = TRIES_IN_PEACE, failure: string | null = ''; failure !== null; left--) {
        if (left === 0) violated('C4', `in peace, ${kind} to a ${this.#plan.to} fails: ${failure}`)
        failure = await this.#command(kind, { timeoutMs: 30_000, isInPeace: true, ...end })
      }
    }
  }

  /** Resolves with its failure, or null. */
  async #command(
    kind: Kind,
    {
      end,
      isInPeace = false,
      ...limits
    }: Pick<CommandLine, 'timeoutMs' | 'bytesPerSecond'> & {
      readonly end?: { readonly afterMs: number; readonly isKilled: boolean }
      readonly isInPeace?: boolean
    },
  ): Promise<string | null> {
    const { world, coverage } = this.#run
    const command = new Command(world, this.#machine)
    if (!isInPeace && this.#chance.happens(0.4)) command.stallMs = this.#chance.between(1_000, 4_000)
    let moment = this.#moment()
    command.onPromote = () => {
      if (!this.isOver) moment = this.#moment()
      this.isOver = true
    }
    this.#note(`begins ${kind} ${JSON.stringify({ ...limits, end })}`)
    const failure = await Promise.race([
      command.run({
        ...this.#plan,
        ...limits,
        kind,
        groups: [],
        config: this.#plan.to === 'cluster' ? KEEP_ALL : {},
        skipsLost: this.#skipsLost,
        skipsDamaged: this.#skipsDamaged,
        tell: note => this.#told(note),
      }),
      ...(end === undefined ? [] : [this.#end(command, end.afterMs, end.isKilled)]),
    ])
    this.#note(`ends ${kind}: ${failure ?? 'exit code 0'}`)
    if (failure === 'killed') return failure
    if (kind === 'follow' && !command.isInterrupted)
      violated('C4', `--follow has ended by itself: ${failure}`)
    if (failure === null && (kind !== 'follow' || isInPeace)) await this.#judge(kind, moment)
    if (failure !== null) {
      checkMessage(failure, [LEDGER, TABLE])
      coverage.add(failure.startsWith('no topic is opened') ? 'finishesRefused' : 'copiesFailed')
      this.#skipsLost ||= failure.includes('--skip-lost')
      this.#skipsDamaged ||= failure.includes('--skip-damaged')
    }
    return failure
  }

  /** Resolves if it kills the command. */
  async #end(command: Command, afterMs: number, isKilled: boolean): Promise<string> {
    await this.#user.sleep(afterMs)
    if (!isKilled) command.interrupt()
    if (!isKilled || !command.life.alive) return new Promise(() => {})
    command.life.end()
    const losesPower = this.#chance.happens(0.5)
    if (losesPower) this.#machine.losePower()
    this.#run.coverage.add(losesPower ? 'copiesLostPower' : 'copiesKilled')
    return 'killed'
  }

  #rot(): void {
    if (this.#places.length === 0) return
    const { disk } = this.#machine
    const chance = this.#chance
    const folder = `${FOLDER}/${nameOf(chance.pick(this.#places))}`
    const names = disk.exists(folder) ? disk.list(folder) : []
    if (names.length === 0) return
    const path = `${folder}/${chance.pick(names)}`
    this.#note(`a bit flips in ${path}`)
    disk.damage(path, bytes => {
      if (bytes.length > 0) flipBit(bytes, chance.between(0, bytes.length - 1), chance.between(0, 7))
    })
  }

  #note(text: string): void {
    this.#run.trace.note(0, 'copy', () => `to ${this.#plan.to}: ${text}`)
  }

  #told(note: string): void {
    this.#note(note)
    checkMessage(note, [LEDGER, TABLE])
    if (note.includes('may live on in the copy')) this.#warnedOf.add(note.slice(0, note.indexOf(':')))
    if (note.includes('are written again')) this.#run.coverage.add('backupsMended')
    if (note.includes('goes on without')) this.#run.coverage.add('copiesSkippedLost')
  }

  get #places(): TopicPartition[] {
    return this.#plan.topics.flatMap(topic => this.#copying.truth.placesOf(topic))
  }

  #moment(): Moment {
    const { truth } = this.#copying
    const { timeline } = this.#run
    return {
      time: timeline.now,
      goals: new Map(this.#places.map(place => [nameOf(place), truth.lastStableOffset(place)])),
    }
  }

  async #judge(kind: Kind, { time, goals }: Moment): Promise<void> {
    const { truth } = this.#copying
    const { timeline, coverage } = this.#run
    const { to, renamed } = this.#plan
    const endedAt = timeline.now
    const held =
      to === 'folder' ? await heldInFolder(this.#machine.disk) : heldInCluster(truth, this.#user, renamed)
    for (const place of this.#places)
      checkCopy({
        name: `the copy of ${nameOf(place)} in a ${to}`,
        source: truth.committed(place),
        copy: await held.records(place),
        goal: goals.get(nameOf(place))!,
        isCompacted: this.#copying.isCompacted(place.topic),
        sourceStart: truth.start(place),
        skipsLost: this.#skipsLost || this.#skipsDamaged,
        mayLackTombstones: this.#warnedOf.has(place.topic),
      })
    for (const groupId of GROUPS)
      for (const place of this.#places.filter(({ topic }) => topic === LEDGER)) {
        const possible = this.#copying.source.historyOf(groupId, place).possible(time, endedAt)
        await this.#judgeGroup(held, groupId, place, found =>
          groupFault(found, possible, to === 'cluster' && kind !== 'finish'),
        )
      }
    const judged = {
      once: to === 'folder' ? 'backupsJudged' : 'standbysJudged',
      finish: 'finishesJudged',
      follow: 'followsJudged',
    } as const
    coverage.add(judged[kind])
  }

  async #judgeGroup(
    held: Held,
    groupId: string,
    place: TopicPartition,
    faultOf: (found: number | null) => string | null,
  ): Promise<void> {
    for (let wrongSince = Number.POSITIVE_INFINITY; ; await this.#user.sleep(500)) {
      const found = await held.offset(groupId, place)
      if (found === undefined) continue
      const fault = faultOf(found)
      if (fault === null) return void excused('group-offset-read-late', wrongSince < Number.POSITIVE_INFINITY)
      wrongSince = Math.min(wrongSince, this.#user.now)
      if (this.#plan.to === 'folder' || this.#user.now - wrongSince > GROUP_READ_MS)
        violated('C3', `in ${nameOf(place)}, group ${groupId} ${fault}`)
    }
  }
}
