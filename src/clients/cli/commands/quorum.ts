import { type Command, InvalidArgumentError } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import { plainHost } from 'dmq-wire/base/node-address'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { ClusterKey } from '../../../shared/io/cluster-key.ts'
import { nodeClock } from '../../../shared/io/node-clock.ts'
import type { MembersBody, QuorumView } from '../../../shared/protocol/rest/raft-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { wholeNumber } from '../arguments.ts'
import { keyOf, withKey } from '../key-option.ts'
import { lastKnown, leaderView, noControllerText, pause, proving, SILENT_MS } from '../quorum-read.ts'
import { inSession, type Session } from '../session.ts'
import { sheet, table } from '../table.ts'

type MemberView = QuorumView['voters'][number]
type Members = Session & {
  /** Returns the controller's view of the quorum; asks the controller from then on. */
  readonly leaderView: (timeoutMs?: number) => Promise<QuorumView>
  readonly key: ClusterKey | null
  /** Time to wait for a new node to answer. */
  readonly newNodeMs: number
}

/** Time to look for a controller: longer than an election takes. */
const PATIENCE_MS = 2_000
/** Time to wait for a new node, unless --timeout is given: a pod may need minutes for its volume. */
const NEW_NODE_MS = 300_000
const NEW_NODE_ANSWER_MS = 5_000
/** Entries that a learner may lack when it is made a voter; the controller has the last word. */
const LAG_MAX = 100

/** `readKey` is a parameter, because the server decides where keys are kept. */
export function quorum(program: Command): void {
  const group = withKey(program.command('quorum'))
    .description('show the Raft quorum, and change who is in it')
    .addHelpText(
      'after',
      '\nExamples:\n  dmq quorum\n  dmq quorum add 4 --url http://host4:9094\n  dmq quorum replace 3 4 --url http://host4:9094\n  dmq quorum transfer 2',
    )
    .action((_: unknown, command: Command) => withMembers(command, show))

  withKey(group.command('add <id>'))
    .description('add a metadata node: it gets the Raft log as a learner, and then votes')
    .addHelpText('after', '\nExample:\n  dmq quorum add 4 --url http://host4:9094')
    .requiredOption(
      '--url <url>',
      'where the node serves REST; it is waited for, five minutes unless --timeout is given',
      restUrl,
    )
    .option('--learner', 'leave it a learner')
    .action((id: string, { url, learner }: { url: string; learner?: boolean }, command: Command) =>
      withMembers(command, members => add(members, { id: nodeId(id), url, vote: learner !== true })),
    )

  withKey(group.command('replace <old> <new>'))
    .description('put a new metadata node in the place of a voter, in one step')
    .addHelpText('after', '\nExample:\n  dmq quorum replace 3 4 --url http://host4:9094')
    .requiredOption('--url <url>', 'where the new node serves REST', restUrl)
    .action((old: string, id: string, { url }: { url: string }, command: Command) =>
      withMembers(command, members =>
        add(members, { id: nodeId(id), url, vote: true, replaces: nodeId(old) }),
      ),
    )

  withKey(group.command('remove <id>'))
    .description('remove a voter or a learner; then stop it')
    .addHelpText('after', '\nExample:\n  dmq quorum remove 3')
    .action((id: string, _: unknown, command: Command) =>
      withMembers(command, members => remove(members, nodeId(id))),
    )

  withKey(group.command('transfer [id]'))
    .description('transfer leadership to a voter (default: the most up-to-date one)')
    .addHelpText('after', '\nExample:\n  dmq quorum transfer 2')
    .action((id: string | undefined, _: unknown, command: Command) =>
      withMembers(command, members => transfer(members, id === undefined ? null : nodeId(id))),
    )
}

function restUrl(text: string): string {
  if (/^https?:\/\//.test(text) && URL.canParse(text)) return text
  throw new InvalidArgumentError(
    `${JSON.stringify(text)} is not a valid address; http://host4:9094 is expected.`,
  )
}

function nodeId(text: string): number {
  const id = wholeNumber(text)
  if (id < 2 ** 31) return id
  throw new InvalidArgumentError('a node id is expected.')
}

async function withMembers(command: Command, work: (members: Members) => Promise<void>): Promise<void> {
  await inSession(command, async session => {
    const key = keyOf(command, session)
    const client = proving(session.client, key)
    const newNodeMs =
      command.getOptionValueSourceWithGlobals('timeout') === 'default' ? NEW_NODE_MS : session.timeoutMs
    await work({
      ...session,
      client,
      key,
      newNodeMs,
      leaderView: (ms = session.timeoutMs) => leaderView(client, ms),
    })
  })
}

/** Looks for a controller only for a short time: without one, users need to see what another node knows. */
async function show({ client, leaderView, timeoutMs, note, print }: Members): Promise<void> {
  const view = await leaderView(Math.min(PATIENCE_MS, timeoutMs)).catch(async (error: unknown) => {
    const known =
      error instanceof RequestFailed && NOBODY_LEADS.has(error.code) ? await lastKnown(client) : null
    if (known === null) throw error
    note('NO_CONTROLLER', noControllerText(known))
    return known
  })
  print(view, () => quorumText(view))
}

const NOBODY_LEADS: ReadonlySet<string> = new Set(['NO_CONTROLLER', 'NOT_CONTROLLER', 'UNREACHABLE'])

type Joining = { id: number; url: string; vote: boolean; replaces?: number }

async function add(members: Members, { id, url, vote, replaces }: Joining): Promise<void> {
  const { client, leaderView, print } = members
  const { hostname, port, protocol } = new URL(url)
  const first = await leaderView()
  // Checked before anything is done: a half-done change would have to be taken back.
  if (replaces !== undefined && !first.voters.some(voter => voter.id === id)) assertVoter(first, replaces)
  const directoryUuid = await directoryOf(members, first, id, url)
  const isIt = (member: MemberView): boolean => member.id === id && member.uuid === directoryUuid

  await ensure(
    members,
    view => [...view.voters, ...view.learners].some(isIt),
    async () => {
      const body: MembersBody = {
        nodeId: id,
        role: 'LEARNER',
        directoryUuid,
        host: plainHost(hostname),
        port: Number(port || (protocol === 'https:' ? 443 : 80)),
      }
      await client.call(routes.addMember, { body })
      progress(`node ${id} is a learner and gets the Raft log`)
    },
  )
  if (vote)
    await ensure(
      members,
      view => view.voters.some(isIt),
      async () => {
        await caughtUp(members, id)
        const body: MembersBody = {
          nodeId: id,
          role: 'VOTER',
          ...(replaces === undefined ? {} : { replaces }),
        }
        await client.call(routes.addMember, { body })
      },
    )
  // The new node may have become a voter by itself.
  if (replaces !== undefined && replaces !== id)
    await ensure(
      members,
      view => view.voters.every(voter => voter.id !== replaces),
      () => client.call(routes.removeMember, { params: { id: replaces } }),
    )

  const view = await settled(members)
  print(view, () => quorumText(view))
}

/** Takes a step unless it is done. The controller may take the same one for a node that joins by itself. */
async function ensure(
  members: Members,
  isDone: (view: QuorumView) => boolean,
  step: () => Promise<unknown>,
): Promise<void> {
  if (isDone(await settled(members))) return
  try {
    await step()
  } catch (error) {
    const isRefused = error instanceof RequestFailed && error.code === 'MEMBERSHIP_CHANGE_REFUSED'
    if (!isRefused || !isDone(await settled(members))) throw error
  }
}

function assertVoter({ voters }: QuorumView, id: number): void {
  if (voters.some(voter => voter.id === id)) return
  throw new RequestFailed(
    'MEMBERSHIP_CHANGE_REFUSED',
    `node ${id} is not a voter; ${idsText(voters, 'voter')}`,
  )
}

/** Returns a text such as `the voters are 1, 2, 3`. */
function idsText(members: readonly MemberView[], what: string): string {
  const ids = members.map(({ id }) => id).join(', ')
  return members.length === 1 ? `the only ${what} is ${ids}` : `the ${what}s are ${ids}`
}

/** Waits for the node, and asks which data directory it has. That is empty, or from its time in this cluster. */
async function directoryOf(
  { client: cluster, key, newNodeMs }: Members,
  { clusterId, recoveryEpoch, voters, learners }: QuorumView,
  id: number,
  url: string,
): Promise<string> {
  const client = cluster
    .at(url.replace(/\/$/, ''), NEW_NODE_ANSWER_MS)
    .with({ retry: { forMs: newNodeMs, clock: nodeClock } })
  const notice = setTimeout(() => progress(`waiting for node ${id} at ${url}`), PATIENCE_MS)
  try {
    // A node that has not joined yet knows no users.
    const newcomer = key === null ? await client.call(routes.describeNewcomer) : null
    const member = [...learners, ...voters].find(one => one.id === id)
    if (newcomer?.nodeId === id && newcomer.directoryUuid === undefined && member !== undefined)
      return member.uuid
    const view = newcomer?.directoryUuid
      ? { ...newcomer, directoryUuid: newcomer.directoryUuid, clusterId: null, recoveryEpoch: 0 }
      : await client.call(routes.describeQuorum)
    if (view.nodeId !== id)
      throw new RequestFailed('INVALID_REQUEST', `at ${url} runs node ${view.nodeId}, not node ${id}`)
    const isOurs =
      view.clusterId === clusterId &&
      (view.recoveryEpoch === recoveryEpoch || !('voters' in view) || view.voters.length === 0)
    if (view.clusterId === null || isOurs) return view.directoryUuid
    throw new RequestFailed(
      'CLUSTER_ID_MISMATCH',
      `node ${id} belongs to cluster ${view.clusterId} already; a node joins with an empty data directory`,
    )
  } finally {
    clearTimeout(notice)
  }
}

async function caughtUp({ leaderView }: Members, id: number): Promise<void> {
  for (let told = -1; ;) {
    const { learners, lastLogIndex } = await leaderView()
    const learner = learners.find(member => member.id === id)
    if (learner === undefined)
      throw new RequestFailed('MEMBERSHIP_CHANGE_REFUSED', `node ${id} is not a learner any more`)

    const match = learner.matchIndex ?? 0
    // The node must have answered: in a short log, a node that has nothing yet lacks little as well.
    if (match > 0 && learner.lag !== null && learner.lag <= LAG_MAX) return

    const percent = Math.floor((100 * match) / lastLogIndex)
    if (percent !== told)
      progress(`node ${id} has ${percent} % of ${counted(lastLogIndex, 'entry', 'entries')}`)
    told = percent
    await pause()
  }
}

/** Waits until the change is complete: the second half of an exchange of voters follows by itself. */
async function settled({ leaderView }: Members): Promise<QuorumView> {
  for (;;) {
    const view = await leaderView()
    if (!view.changing) return view
    await pause()
  }
}

async function remove(members: Members, id: number): Promise<void> {
  const { voters, learners } = await members.leaderView()
  if ([...voters, ...learners].every(member => member.id !== id)) {
    const others = learners.length === 0 ? '' : `, ${idsText(learners, 'learner')}`
    throw new RequestFailed(
      'MEMBERSHIP_CHANGE_REFUSED',
      `node ${id} is not a member of the quorum; ${idsText(voters, 'voter')}${others}`,
    )
  }
  await members.client.call(routes.removeMember, { params: { id } })
  const view = await settled(members)
  members.print(view, () => quorumText(view))
}

async function transfer({ client, leaderView, print }: Members, id: number | null): Promise<void> {
  await leaderView()
  await client.call(routes.transferLeadership, { body: id === null ? {} : { nodeId: id } })
  const view = await leaderView()
  print(view, () => quorumText(view))
}

/** Prints progress to stderr, for people who wait. Stdout has only the result. */
function progress(text: string): void {
  process.stderr.write(`${text}\n`)
}

/** Returns the role of a member. The controller does not know what a silent member is doing now, so that one is shown as UNREACHABLE. */
function stateText({ lastContactMs }: MemberView, role: string): string {
  if (lastContactMs === null || lastContactMs <= SILENT_MS) return role
  return role === 'FOLLOWER' ? 'UNREACHABLE' : `${role}, UNREACHABLE`
}

function awaitedText(awaited: readonly number[]): string {
  return `waits for metadata nodes ${awaited.join(', ')}; the logs of the nodes say why`
}

export function quorumText(view: QuorumView): string {
  const { nodeId, role: ownRole, clusterId, leaderId, term, commitIndex, lastLogIndex, changing } = view
  const { voters, learners, awaited } = view
  const leads = ownRole === 'LEADER'
  const head = sheet([
    ['cluster', clusterId],
    ['controller', leads ? leaderId : null],
    ...(leads ? [] : [['told by', `node ${nodeId}`] as [string, string]]),
    ['term', term],
    ['committed', `${commitIndex} of ${counted(lastLogIndex, 'entry', 'entries')}`],
    ...(awaited.length === 0 ? [] : [['not founded', awaitedText(awaited)] as [string, string]]),
    ...(changing ? [['members', 'a change is under way'] as [string, string]] : []),
  ])

  const row = (member: MemberView, role: string) => {
    const { id, matchIndex, lag, lastContactMs, uuid } = member
    const heardMsAgo = matchIndex === null ? null : lastContactMs
    return [id, stateText(member, role), matchIndex, lag, heardMsAgo, uuid]
  }
  // Only the controller knows the roles of the other nodes.
  const voterRole = (id: number): string => {
    if (!leads) return id === nodeId ? ownRole : '-'
    return id === leaderId ? 'LEADER' : 'FOLLOWER'
  }

  const rows = [
    ...voters.map(voter => row(voter, voterRole(voter.id))),
    ...learners.map(learner => row(learner, 'LEARNER')),
  ]
  return `${head}\n\n${table(['NODE', 'ROLE', 'MATCH', 'LAG', 'HEARD MS AGO', 'DATA DIRECTORY'], rows)}`
}
