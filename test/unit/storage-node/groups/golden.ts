import { KAFKA_ERRORS } from '../../../../src/shared/protocol/kafka/error-codes.ts'
import { Group } from '../../../../src/storage-node/groups/classic/group.ts'
import type {
  Answer,
  Caller,
  GroupError,
  JoinAnswer,
  StoredGroup,
} from '../../../../src/storage-node/groups/classic/messages.ts'
import { transcriptOf } from '../../transcripts.ts'

const SESSION_S = 10
const REBALANCE_S = 60
const HEARTBEAT_MS = 3_000

/**
 * Runs a golden script: a paragraph that describes the scenario, then commands, each after `> ` and followed by its outcome. That is what members
 * hear, and the group if it has changed. Members have short names. What the group wants to store is stored at once, but not if its log is `slow`.
 *
 * | command | what it does |
 * |---|---|
 * | `join a` | member a joins, or joins again |
 * | `join a asks` | it is a newer client, which gets its id first |
 * | `join b instance=one` | it is a static member; if the group knows another member as `one`, then b is that one after a restart |
 * | `join a wants=t,u knows=sticky,range type=connect` | its data, the protocols that it knows, and their type |
 * | `join a session=30s rebalance=600s max=2` | its timeouts; the largest size of the group at this time |
 * | `join a as=x` | it says that its id is x |
 * | `sync a a=t-0 b=t-1` | a asks for its assignment; as the leader, it sends one for each member |
 * | `heartbeat a`, `commit a` | a lives; it commits an offset |
 * | `commit` | somebody outside of the group commits an offset |
 * | `leave a`, `leave instance=one` | a leaves; an administrator removes a static member |
 * | `heartbeat a generation=1 instance=one` | the same with another generation, and for a static member: `sync` and `commit` have it, too |
 * | `wait 10s a b` | time passes, and a and b send heartbeats |
 * | `delay 3s` | the group is a new one, and its first round waits this long |
 * | `slow`, `stored`, `lost` | what the group stores waits; it is stored, or could not be |
 * | `succeed` | another coordinator goes on with what is stored |
 */
export function runScript(text: string): string {
  const stage = new Stage()
  return transcriptOf(text, command => stage.run(command))
}

type Options = Readonly<Record<string, string | undefined>>

class Stage {
  #group = new Group(0)
  #delayMs = 0
  #now = 0
  #isSlow = false
  #storing: StoredGroup | null = null
  #stored: StoredGroup | null = null
  #tickets = 0
  readonly #askers = new Map<number, string>()
  #seen = 'Empty in generation 0'
  #output: string[] = []

  run(command: string): readonly string[] {
    const [verb, ...words] = command.split(' ')
    const ids = words.filter(word => !word.includes('='))
    const options = Object.fromEntries(
      words.filter(word => word.includes('=')).map(word => word.split('=') as [string, string]),
    )
    this.#output = []
    this.#runCommand(verb!, ids, options)
    this.#settle()
    return this.#output.splice(0)
  }

  #runCommand(verb: string, [id = '', ...others]: readonly string[], options: Options): void {
    switch (verb) {
      case 'join':
        return this.#join(id, others.includes('asks'), options)
      case 'sync':
        return this.#sync(id, options)
      case 'heartbeat':
        return this.#printOutcome(id, this.#group.heartbeat(this.#caller(id, options), this.#now))
      case 'commit':
        return this.#printOutcome(
          id || 'somebody',
          this.#group.commitFault(this.#caller(id, options), this.#now),
        )
      case 'leave':
        return this.#printOutcome(
          id || 'the administrator',
          this.#group.leave(this.#caller(id, options), this.#now),
        )
      case 'wait':
        return this.#wait(msOf(id), others)
      case 'delay':
        this.#delayMs = msOf(id)
        this.#group = new Group(this.#delayMs)
        return
      case 'slow':
        this.#isSlow = true
        return
      case 'stored':
      case 'lost':
        return this.#end(verb === 'stored')
      case 'succeed':
        this.#group = Group.from(this.#stored!, this.#delayMs, this.#now)
        return
      default:
        throw new Error(`no such command: ${verb}`)
    }
  }

  #caller(memberId: string, { instance, generation }: Options): Caller {
    const usual = memberId === '' ? -1 : this.#group.generation
    return { memberId, instanceId: instance ?? null, generation: Number(generation ?? usual) }
  }

  #join(id: string, asksForId: boolean, options: Options): void {
    const { instance = null, wants = 't', knows = 'range', type = 'consumer', max = '100' } = options
    const isKnown = [...this.#group.members].some(member => member.id === id)
    const request = {
      memberId: options.as ?? (isKnown ? id : ''),
      newMemberId: id,
      asksForId,
      instanceId: instance,
      clientId: 'client',
      clientHost: 'host',
      protocolType: type,
      groupMaxSize: Number(max),
      sessionTimeoutMs: msOf(options.session ?? `${SESSION_S}s`),
      rebalanceTimeoutMs: msOf(options.rebalance ?? `${REBALANCE_S}s`),
      protocols: knows
        .split(',')
        .filter(name => name !== '')
        .map(name => ({ name, metadata: Buffer.from(wants) })),
    }

    this.#group.join(request, this.#ticket(id), this.#now)
  }

  #sync(id: string, { type, protocol, ...options }: Options): void {
    const { instance: _, generation: __, ...assignments } = options
    const request = {
      ...this.#caller(id, options),
      protocolType: type ?? null,
      protocol: protocol ?? null,
      assignments: Object.entries(assignments).map(([memberId, partitions]) => ({
        memberId,
        assignment: Buffer.from(partitions!),
      })),
    }

    this.#group.sync(request, this.#ticket(id))
  }

  #ticket(id: string): number {
    this.#askers.set(++this.#tickets, id)
    return this.#tickets
  }

  #wait(ms: number, alive: readonly string[]): void {
    const end = this.#now + ms
    while (this.#now < end) {
      this.#now = Math.min(end, Math.max(this.#now, this.#group.deadline), this.#now + HEARTBEAT_MS)
      for (const id of alive) this.#group.heartbeat(this.#caller(id, {}), this.#now)
      if (this.#group.deadline <= this.#now) this.#group.pass(this.#now)
      this.#settle()
    }
  }

  // Outcomes.

  #settle(): void {
    this.#printAnswers()
    const storing = this.#group.toStore(0)
    if (storing !== null) this.#storing = storing
    if (!this.#isSlow) this.#end(true)
    const now = stateOf(this.#group)
    if (now !== this.#seen) this.#output.push(`    ${now}`)
    this.#seen = now
  }

  #end(isKept: boolean): void {
    const stored = this.#storing
    if (stored === null) return
    this.#storing = null
    if (isKept) this.#stored = stored
    this.#group.stored(stored, isKept, this.#now)
    this.#printAnswers()
  }

  #printAnswers(): void {
    for (const answer of this.#group.takeAnswers())
      this.#output.push(`${this.#askers.get(answer.ticket)} ${textOf(answer)}`)
  }

  #printOutcome(id: string, error: GroupError | null): void {
    this.#output.push(`${id} hears ${nameOf(error)}`)
  }
}

function msOf(seconds: string): number {
  return Number.parseFloat(seconds) * 1_000
}

function nameOf(error: GroupError | null): string {
  return error === null ? 'NONE' : `${error} (${KAFKA_ERRORS[error]})`
}

function stateOf(group: Group): string {
  const members = [...group.members]
  const awaited = members.filter(member => group.awaits(member))
  const list = (some: typeof members) => some.map(({ id }) => id).join(' ')
  const all = members.length === 0 ? '' : `: ${list(members)}`
  const missing = awaited.length === 0 ? '' : `, waits for ${list(awaited)}`
  return `${group.state} in generation ${group.generation}${all}${missing}`
}

function textOf(answer: Answer): string {
  if ('join' in answer) return answer.join.error === null ? joinedText(answer.join) : refusedText(answer.join)
  const { error, assignment } = answer.sync
  return error === null ? `gets ${Buffer.from(assignment).toString() || 'nothing'}` : `hears ${nameOf(error)}`
}

function refusedText({ error, memberId }: JoinAnswer): string {
  return `hears ${nameOf(error)}${error === 'MEMBER_ID_REQUIRED' ? `: its id is ${memberId}` : ''}`
}

function joinedText({ generation, protocol, leader, members, skipsAssignment }: JoinAnswer): string {
  const joined = `has joined generation ${generation} by ${protocol} under ${leader}`
  const all = members.map(({ memberId, metadata }) => `${memberId} wants ${Buffer.from(metadata).toString()}`)
  return `${joined}${members.length === 0 ? '' : `: ${all.join(', ')}`}${skipsAssignment ? '; it assigns nothing' : ''}`
}
