import type { Command } from 'commander'
import { timeText } from 'dmq-wire/base/time-text'
import { requestOf } from 'dmq-wire/rest/request'
import type { Operation } from 'dmq-wire/security/acl'
import { CLUSTER_NAME } from 'dmq-wire/security/acl'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import type { FindingsView, FindingView } from '../../../shared/protocol/rest/history-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { ServersView } from '../../../shared/protocol/rest/server-schemas.ts'
import { typedName, wholeNumber, withName } from '../arguments.ts'
import { readAtController } from '../controller-read.ts'
import { partitionName } from '../partition-name.ts'
import { queueNamed } from '../queues/queue-name.ts'
import { parseOperations } from '../security/rule-options.ts'
import { clusterOptions, inSession, type Session } from '../session.ts'

export function explain(program: Command): void {
  const group = program
    .command('explain')
    .description(
      'say what is wrong with the cluster, a partition, a broker, a consumer group, a queue or the permissions of a user, and why',
    )

  clusterOptions(group.command('cluster', { isDefault: true }))
    .description(
      'whether everything is served, and whether a server may be lost; dmq explain alone does the same',
    )
    .addHelpText('after', '\nExamples:\n  dmq explain\n  dmq explain cluster --json')
    .allowExcessArguments()
    .action(async (_options: object, command: Command) => {
      if (command.args.length > 0)
        command.error(
          `error: ${JSON.stringify(command.args[0])} is not expected here. dmq explain takes nothing, or partition, broker, group, queue or access; options come after that. For one job: dmq job show QUEUE ID`,
        )
      await inSession(command, async session => {
        const view = await session.client.call(routes.explainCluster)
        const { cluster = view, findings, servers } = view
        const dead = findings.filter(({ code }) => code === 'JOBS_DEAD')
        const parts = [
          `${cluster.verdict}.`,
          findingsText(findings.filter(one => !dead.includes(one))),
          dead.length === 0 ? '' : `In your applications:\n${findingsText(dead)}`,
          servers === undefined ? '' : serversText(servers),
        ]
        session.print(view, () => parts.filter(part => part !== '').join('\n\n'))
      })
    })

  clusterOptions(group.command('partition'))
    .argument('<partition>', 'such as orders-3', partitionName)
    .description('why a partition has no leader, is under-replicated, or is being reassigned')
    .addHelpText('after', '\nExample:\n  dmq explain partition orders-3')
    .action(async ({ topic, partition }: TopicPartition, _options: object, command: Command) => {
      await inSession(command, async session => {
        show(
          session,
          await session.client.call(routes.explainPartition, { params: { topic, id: partition } }),
        )
      })
    })

  clusterOptions(group.command('broker'))
    .argument('<id>', 'broker id', wholeNumber)
    .description('why a broker is offline, not drained, or not in sync')
    .addHelpText('after', '\nExample:\n  dmq explain broker 102')
    .action(async (id: number, _options: object, command: Command) => {
      await inSession(command, async session => {
        show(
          session,
          await readAtController(session, requestOf(routes.explainBroker, { params: { brokerId: id } })),
        )
      })
    })

  withName(clusterOptions(group.command('group').alias('queue')), '<group>')
    .description('why a consumer group or a queue is stuck or lagging')
    .addHelpText('after', '\nExamples:\n  dmq explain group billing\n  dmq explain queue emails')
    .action(async (_name: string, _options: object, command: Command) => {
      const typed = typedName(command)
      await inSession(command, async session => {
        const isQueue = group.args[0] === 'queue'
        const groupId = isQueue ? await queueNamed(session.client, typed) : typed
        const params = { groupId }
        const view = await session.client.call(routes.explainGroup, { params }).catch(async error => {
          // This route would speak of a consumer group. That of queues says what to do about a missing one.
          if (isQueue && error.code === 'UNKNOWN_GROUP')
            await session.client.call(routes.describeQueue, { params })
          throw error
        })
        show(session, view)
      })
    })

  clusterOptions(group.command('access <user>'))
    .description('what a user may do, which ACL decides that, and what would allow it')
    .option('--topic <topic>', 'with this topic')
    .option('--group <group>', 'with this consumer group')
    .option('--transactional-id <id>', 'with this transactional id')
    .option('--cluster', 'with the cluster')
    .option('--operation <name>', 'only this, such as write', text => parseOperations(text)[0])
    .option('--host <address>', 'from this IP address')
    .addHelpText('after', '\nExample:\n  dmq explain access billing --topic orders')
    .action(access)
}

type AccessFlags = Partial<Record<'topic' | 'group' | 'transactionalId' | 'host', string>> & {
  operation?: Operation
  cluster?: boolean
}

async function access(
  user: string,
  { topic, group, transactionalId, cluster, operation, host }: AccessFlags,
  command: Command,
): Promise<void> {
  const resources = {
    TOPIC: topic,
    GROUP: group,
    TRANSACTIONAL_ID: transactionalId,
    CLUSTER: cluster ? CLUSTER_NAME : undefined,
  }
  const [resource, other] = Object.entries(resources).filter(([, name]) => name !== undefined)
  if (resource === undefined || other !== undefined)
    command.error('error: give one of --topic, --group, --transactional-id and --cluster')
  const params = { user: user.replace(/^User:/, '') }
  const query = {
    resourceType: resource[0] as keyof typeof resources,
    resourceName: resource[1]!,
    operation,
    address: host,
  }
  await inSession(command, async session => {
    show(session, await session.client.call(routes.explainAccess, { params, query }))
  })
}

/** Says nothing where there is no news: any server may be lost, or there is only one. */
function serversText({ verdict, servers, advice }: ServersView): string {
  const isNews = servers.length > 1 && servers.some(({ canStop }) => !canStop)
  return [...(isNews ? [`${verdict}.`] : []), ...(advice === null ? [] : [advice])].join('\n')
}

function show({ print }: Session, view: FindingsView): void {
  print(view, () => findingsText(view.findings))
}

/** Shows each remedy once, with the first finding that has it, however many findings lead to it. */
export function findingsText(findings: readonly FindingView[]): string {
  const told = new Set<string>()
  return findings.map(finding => findingText(finding, told, 0)).join('\n')
}

/** Shows a finding, below it its causes, each further to the right, and at last the remedy. */
function findingText(finding: FindingView, told: Set<string>, depth: number): string {
  const margin = '  '.repeat(depth)
  const lead = depth === 0 ? '' : `${margin}because `
  const causes = finding.because.map(cause => findingText(cause, told, depth + 1))
  const { remedy } = finding
  const isNew = remedy !== undefined && !told.has(remedy)
  if (isNew) told.add(remedy)
  const toDo = isNew ? [`${margin}  to do: ${remedy}`] : []
  return [`${lead}${finding.what}${sinceText(finding)}`, ...causes, ...toDo].join('\n')
}

function sinceText({ code, since, version }: FindingView): string {
  const time = since === undefined ? null : timeText(since)
  if (version !== undefined)
    return time === null ? ` (version ${version})` : ` (since version ${version}, ${time})`
  if (time === null) return ''
  // That finding ends with the job's attempt or its last failure, which came later.
  return code === 'OLDEST_JOB' ? ` (the job was sent at ${time})` : ` (since ${time})`
}
