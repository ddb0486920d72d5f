import { remedied } from 'dmq-wire/base/errors'
import { LINES } from 'dmq-wire/rest/record-schemas'
import type { FastifyInstance, FastifyReply } from 'fastify'
import { Answers } from '../../shared/http/answers.ts'
import { type AppOptions, createApp } from '../../shared/http/app.ts'
import type { PageFiles } from '../../shared/http/console-page.ts'
import { serveConsole } from '../../shared/http/console-page.ts'
import type { Problem } from '../../shared/http/problem.ts'
import { keepRawJson } from '../../shared/http/raw-json.ts'
import { STREAM_PATH } from '../../shared/io/node-network.ts'
import { CONTROLLER_SESSION } from '../../shared/io/session.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import type { Endpoint } from '../../shared/rest/endpoint.ts'
import { mount } from '../../shared/rest/mount.ts'
import { mountRegistry } from '../../shared/rest/mount-registry.ts'
import { OPERATIONS, type Operations } from '../../shared/rest/operations/operations.ts'
import { identifyCallers } from '../../shared/rest/rights/callers.ts'
import { cookieNameOf } from '../../shared/rest/rights/login-cookie.ts'
import { handleSecurityReport } from '../../shared/rest/security-report.ts'
import { SessionEndpoints } from '../../shared/rest/session-endpoints.ts'
import { handleDescribeBroker, handleListBrokers } from './brokers/brokers.ts'
import {
  handleDecommission,
  handleDescribeDecommission,
  handleDescribeDrain,
  handleDrain,
  handleUndrain,
} from './brokers/drain.ts'
import { handleHeartbeat } from './brokers/heartbeat.ts'
import { handleRegisterBroker } from './brokers/register-broker.ts'
import { handleServiceHeartbeat } from './brokers/service-heartbeat.ts'
import { handleStorageControllerHeartbeat, handleStorageHeartbeat } from './brokers/storage-heartbeats.ts'
import { handleUnregisterBroker } from './brokers/unregister-broker.ts'
import { handleAllocateProducerIds } from './clients/allocate-producer-ids.ts'
import {
  handleDeleteGroup,
  handleDescribeGroup,
  handleListGroups,
  handleResetGroup,
} from './clients/consumer-groups.ts'
import { handleChangeQuota, handleListQuotas } from './clients/quotas.ts'
import { REGISTRY } from './clients/registry.ts'
import {
  handleAbortTransaction,
  handleDescribeTransaction,
  handleListTransactions,
  handleResolveTransaction,
} from './clients/transactions.ts'
import { changesAt } from './cluster/changes.ts'
import { handleDescribeCluster, handleSummarizeCluster } from './cluster/cluster.ts'
import { handleChangeConfigs, handleListConfigs } from './cluster/configs.ts'
import { handleDescribeController, handleListMetadataProcesses } from './cluster/controller.ts'
import { handleDescribeFeatures, handleUpdateFeatures } from './cluster/features.ts'
import type { Context, MonitorContext } from './context.ts'
import { forwardWrites } from './forward.ts'
import { handleElectLeaders } from './moves/elections.ts'
import { handleDescribeThrottle, handleSetThrottle } from './moves/move-throttle.ts'
import {
  handleAlterReassignments,
  handleCancelReassignment,
  handleListReassignments,
} from './moves/reassignments.ts'
import { handleDescribeRebalance, handleRebalance, handleStopRebalance } from './moves/rebalance.ts'
import { handleEvents } from './overview/events.ts'
import { handleExplainBroker, handleExplainGroup, handleExplainPartition } from './overview/explain.ts'
import { handleGroupFigures, handleShowTrends, handleTopicFigures } from './overview/figures.ts'
import { handleListHistory } from './overview/history.ts'
import { handleExplainCluster, handleShowOverview } from './overview/overview.ts'
import { handleShowDiff, handleShowSteps } from './overview/past.ts'
import { handlePlan } from './overview/plan.ts'
import { handleShowQuorum } from './overview/quorum.ts'
import { handleListServers } from './overview/servers.ts'
import { handleCreateQueue } from './queues/create-queue.ts'
import { handleDeleteQueue } from './queues/delete-queue.ts'
import { handleLimitQueue } from './queues/limits.ts'
import {
  handlePauseQueue,
  handlePurgeQueue,
  handleRedriveQueue,
  handleResumeQueue,
} from './queues/operations.ts'
import { handleRecordDatabase } from './queues/record-database.ts'
import { handleRecordOutput } from './queues/record-output.ts'
import { relay } from './queues/relay.ts'
import { handleListQueues } from './queues/views.ts'
import { handleAppend } from './raft/append.ts'
import { handleAddMember, handleRemoveMember } from './raft/members.ts'
import { handleDescribeNewcomer } from './raft/newcomer.ts'
import { handleInstallSnapshot } from './raft/snapshot.ts'
import { handleDescribeQuorum } from './raft/status.ts'
import { handleTimeoutNow } from './raft/timeout-now.ts'
import { handleTransferLeadership } from './raft/transfer.ts'
import { handleVote } from './raft/vote.ts'
import { handleVoter, type VoterContext } from './raft/voter.ts'
import {
  handleAddAcls,
  handleExplainAccess,
  handleListAcls,
  handleRemoveAcls,
  handleSuggestAcls,
} from './security/acls.ts'
import { handleClearCookie, handleDescribeCaller, handleLogIn, handleLogOut } from './security/logins.ts'
import { handleChangeSecurity, handleDescribeSecurity } from './security/mode.ts'
import { handleDescribeRights } from './security/own-rights.ts'
import { handleChangeRevocations, handleListRevocations } from './security/revocations.ts'
import {
  handleBeginDeviceSignOn,
  handleBeginSignOn,
  handleDescribeSignOn,
  handleFinishSignOn,
  handlePollDeviceSignOn,
} from './security/single-sign-on.ts'
import { handleBackUpUsers, handleRestoreUsers } from './security/user-backup.ts'
import {
  handleChangeScram,
  handleChangeUser,
  handleCreateUser,
  handleDeleteUser,
  handleDescribeUser,
  handleListRoles,
  handleListUsers,
} from './security/users.ts'
import { handleSync, handleSyncIncremental } from './sync/sync.ts'
import { handleSyncHash } from './sync/sync-hash.ts'
import { handleSyncPush } from './sync/sync-push.ts'
import { handleSyncSnapshot } from './sync/sync-snapshot.ts'
import { handleSyncConsistency, handleSyncStatus } from './sync/sync-status.ts'
import { handleAlterPartitions } from './topics/alter-partitions.ts'
import { handleMoveTiers, handleTieBucket } from './topics/bucket.ts'
import { handleCreateTopic } from './topics/create-topic.ts'
import { handleDeleteTopic, handleNoteDeletedRecords } from './topics/delete-topic.ts'
import { handleIsrStatusBatch } from './topics/isr-status-batch.ts'
import { handleListCopies, handleTopicLogs } from './topics/logs.ts'
import { handleCreatePartitions, handleDescribeLeader, handleDescribePartition } from './topics/partitions.ts'
import { RECORDS } from './topics/records.ts'
import {
  handleClaimTiers,
  handleCommitTier,
  handleDescribeTiers,
  handleNoteTierSwept,
  handlePreviewClaim,
} from './topics/tiers.ts'
import { handleDescribeTopicConfigs } from './topics/topic-configs.ts'
import { handleDescribeTopic, handleListThinTopics, handleListTopics } from './topics/topics.ts'
import { handleUpdateTopic } from './topics/update-topic.ts'

/** Endpoints under `/api/v1/metadata`. */
export const METADATA: readonly Endpoint<Context>[] = [
  handleDescribeController,
  handleListMetadataProcesses,
  handleDescribeCluster,
  handleSummarizeCluster,
  handleListTopics,
  handleListThinTopics,
  handleListGroups,
  handleResetGroup,
  handleDeleteGroup,
  handleCreateQueue,
  handleRecordDatabase,
  handleRecordOutput,
  handleListQueues,
  relay(routes.describeQueue),
  relay(routes.listJobs),
  relay(routes.listLetters),
  relay(routes.showOutcomes),
  relay(routes.countReasons),
  relay(routes.showFlow),
  relay(routes.cancelFlow),
  relay(routes.awaitFlow),
  relay(routes.listKeys),
  relay(routes.setKey),
  relay(routes.findJob),
  relay(routes.readTrackedJobs),
  relay(routes.retryJob),
  relay(routes.removeJob),
  relay(routes.searchJobs),
  relay(routes.changeJobs),
  relay(routes.replayQueue),
  relay(routes.relayedChangeTrackedJobs),
  handleLimitQueue,
  handlePauseQueue,
  handleResumeQueue,
  handleRedriveQueue,
  handlePurgeQueue,
  handleDeleteQueue,
  relay(routes.relayedShowSchedule),
  relay(routes.relayedListRepeats),
  relay(routes.relayedStopRepeat),
  relay(routes.relayedRunRepeat),
  relay(routes.relayedPauseRepeat),
  relay(routes.relayedResumeRepeat),
  handleListTransactions,
  handleDescribeTransaction,
  handleAbortTransaction,
  handleResolveTransaction,
  handleDescribeTopic,
  handleCreateTopic,
  handleUpdateTopic,
  handleDeleteTopic,
  handleNoteDeletedRecords,
  handleCreatePartitions,
  handleDescribePartition,
  handleDescribeLeader,
  handleAlterPartitions,
  handleAllocateProducerIds,
  handleCommitTier,
  handleNoteTierSwept,
  handleTieBucket,
  handleDescribeTiers,
  handleClaimTiers,
  handlePreviewClaim,
  handleMoveTiers,
  changesAt(() => METADATA),
  handleRegisterBroker,
  handleUnregisterBroker,
  handleListBrokers,
  handleDescribeBroker,
  handleDrain,
  handleUndrain,
  handleDecommission,
  handleDescribeDrain,
  handleDescribeDecommission,
  handleElectLeaders,
  handleAlterReassignments,
  handleCancelReassignment,
  handleListReassignments,
  handleListCopies,
  handleTopicLogs,
  handleDescribeTopicConfigs,
  handleShowQuorum,
  handleDescribeThrottle,
  handleSetThrottle,
  handleRebalance,
  handleDescribeRebalance,
  handleStopRebalance,
  handleDescribeFeatures,
  handleListConfigs,
  handleChangeConfigs,
  handleListQuotas,
  handleChangeQuota,
  handleHeartbeat,
  handleStorageControllerHeartbeat,
  handleIsrStatusBatch,
  handleServiceHeartbeat,
  handleStorageHeartbeat,
  handleSync,
  handleSyncIncremental,
  handleListHistory,
  handleExplainBroker,
  handleExplainPartition,
  handlePlan,
  handleSyncHash,
  handleSyncPush,
  handleSyncSnapshot,
  handleSyncStatus,
  handleSyncConsistency,
  handleDescribeSecurity,
  handleChangeSecurity,
  handleSecurityReport,
  handleDescribeCaller,
  handleDescribeRights,
  handleLogIn,
  handleLogOut,
  handleClearCookie,
  handleDescribeSignOn,
  handleBeginSignOn,
  handleFinishSignOn,
  handleBeginDeviceSignOn,
  handlePollDeviceSignOn,
  handleListRevocations,
  handleChangeRevocations,
  handleListUsers,
  handleDescribeUser,
  handleCreateUser,
  handleChangeUser,
  handleDeleteUser,
  handleChangeScram,
  handleBackUpUsers,
  handleRestoreUsers,
  handleListRoles,
  handleListAcls,
  handleAddAcls,
  handleRemoveAcls,
  handleSuggestAcls,
  handleExplainAccess,
]
/** More of them, which need the lookout. */
const OVERVIEW = [
  handleListServers,
  handleShowOverview,
  handleExplainCluster,
  handleDescribeGroup,
  handleExplainGroup,
  handleEvents,
  handleTopicFigures,
  handleGroupFigures,
  handleShowTrends,
  handleShowDiff,
  handleShowSteps,
  handleUpdateFeatures,
]
/** Endpoints under `/api/v1/raft`. */
export const RAFT = [
  handleVote,
  handleAppend,
  handleInstallSnapshot,
  handleTimeoutNow,
  handleDescribeQuorum,
  handleDescribeNewcomer,
  handleAddMember,
  handleRemoveMember,
  handleTransferLeadership,
]

export type MetadataApiOptions = Pick<
  AppOptions,
  'version' | 'requests' | 'ownHosts' | 'onCrowd' | 'onClosing' | 'onBug'
> &
  Pick<Operations, 'readiness' | 'scrape'> &
  Pick<VoterContext, 'whyNoVoter'> & { readonly consoleFiles: PageFiles }

/** The REST API of a metadata node: one file per endpoint, all of them listed here. */
export async function metadataApi(
  context: MonitorContext,
  options: MetadataApiOptions,
): Promise<FastifyInstance> {
  const { readiness, whyNoVoter, scrape, consoleFiles, ...common } = options
  const app = await createApp({
    ...common,
    title: 'DMQ metadata node',
    metadataVersion: () => context.metadata.image.version,
    upgradePaths: [STREAM_PATH, CONTROLLER_SESSION.path],
    onProblem: (problem: Problem, reply: FastifyReply): Problem =>
      pointToController(context, problem, (name, value) => void reply.header(name, value)),
  })

  identifyCallers(app, {
    ...context,
    reached: (version, ms) => context.metadata.reached(version, ms),
    onClosing: common.onClosing,
    cookieName: () => cookieNameOf(context.consensus.status().clusterId),
  })
  const answers = new Answers(context.clock)
  await app.register(async scope => {
    keepRawJson(scope)
    forwardWrites(scope, context)
    mount(scope, [...METADATA, ...OVERVIEW], context, answers)
  })
  await app.register(async scope => {
    scope.addContentTypeParser(LINES, { parseAs: 'buffer' }, (_, body, done) => done(null, body))
    mount(scope, RECORDS, context, answers)
  })
  await app.register(async scope => {
    keepRawJson(scope)
    mount(scope, RAFT, context, answers)
  })
  await mountRegistry(app, REGISTRY, context, answers)
  mount(app, OPERATIONS, { ...context, readiness, scrape }, answers)
  mount(app, [handleVoter], { ...context, whyNoVoter }, answers)
  serveConsole(app, consoleFiles)
  return app
}

/** The endpoints that storage nodes ask on their sessions. */
export function metadataSessionApi(
  context: Context,
  onBug: (error: unknown, name: string) => void,
): SessionEndpoints<Context> {
  return new SessionEndpoints([handleHeartbeat, handleAlterPartitions, handleIsrStatusBatch], context, {
    onBug,
    onProblem: problem => pointToController(context, problem, () => {}),
  })
}

/** Names the right node to a client that has asked the wrong one. */
function pointToController(
  { consensus, urlOf }: Context,
  problem: Problem,
  header: (name: string, value: string) => void,
): Problem {
  if (problem.code !== 'NOT_CONTROLLER' && problem.code !== 'NO_CONTROLLER') return problem

  const { leader, term } = consensus.leadership
  const url = leader === null ? undefined : urlOf(leader)
  if (leader === null || url === undefined) {
    return {
      code: 'NO_CONTROLLER',
      message: `no controller is known in term ${term}; an election is under way, or too few metadata nodes run`,
    }
  }

  header('x-controller-leader', String(leader))
  header('x-controller-url', url)
  const [message, details] = remedied(
    `${problem.message}: node ${leader} at ${url} is.`,
    'Ask there, or send "Prefer: forward".',
    { controllerId: leader, controllerUrl: url },
  )
  return { ...problem, code: 'NOT_CONTROLLER', message, details }
}
