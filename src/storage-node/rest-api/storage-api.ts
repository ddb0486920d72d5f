import { CALL_STREAM } from 'dmq-wire/rest/call-frames'
import { LINES } from 'dmq-wire/rest/record-schemas'
import type { FastifyInstance } from 'fastify'
import { Answers } from '../../shared/http/answers.ts'
import { type AppOptions, createApp } from '../../shared/http/app.ts'
import { keepRawJson } from '../../shared/http/raw-json.ts'
import { REPLICATION_SESSION } from '../../shared/io/session.ts'
import { PIECES } from '../../shared/protocol/rest/copy-schemas.ts'
import type { Endpoint } from '../../shared/rest/endpoint.ts'
import { mount } from '../../shared/rest/mount.ts'
import { mountRegistry } from '../../shared/rest/mount-registry.ts'
import { OPERATIONS, type Operations } from '../../shared/rest/operations/operations.ts'
import type { CallersParts } from '../../shared/rest/rights/callers.ts'
import { identifyCallers } from '../../shared/rest/rights/callers.ts'
import { handleStorageSecurityReport } from '../../shared/rest/security-report.ts'
import { takeRawValues } from '../../shared/rest/sent-values.ts'
import { SessionEndpoints } from '../../shared/rest/session-endpoints.ts'
import { serveCallStreams } from '../../shared/rest/stream/call-streams.ts'
import type { StorageContext } from './context.ts'
import { handleStoreAuditEvents } from './endpoints/audit-events.ts'
import { handleCheckBucket, handleCountDeletions } from './endpoints/bucket.ts'
import { handleChangeJobs } from './endpoints/bulk-changes.ts'
import {
  handleCommitForGroup,
  handleDeleteCoordinatedGroup,
  handleDescribeCoordinatedGroup,
  handleListCoordinatedGroups,
} from './endpoints/consumer-groups.ts'
import { handleCopyShares } from './endpoints/copied-shares.ts'
import { handleCopyGroups, handleCopyRecords } from './endpoints/copies.ts'
import { handleGiveUpDamage, handleShowDamage } from './endpoints/damage.ts'
import { handleStorageFeatures } from './endpoints/features.ts'
import { handleCoordinatedGroups, handleLedTopics, handleVersionTimes } from './endpoints/figures.ts'
import { handleAwaitFlow, handleCancelFlow, handleReadChildren, handleShowFlow } from './endpoints/flows.ts'
import { handleInSync } from './endpoints/in-sync.ts'
import {
  handleChangeTrackedJobs,
  handleReadJobEvents,
  handleReadTrackedJobs,
  handleTellPresence,
} from './endpoints/job-changes.ts'
import { handleSearchJobs, handleShowOldestJobs } from './endpoints/job-lists.ts'
import { handleAcknowledgeJobs, handleReceiveInOrder, handleReceiveJobs } from './endpoints/jobs.ts'
import { handleDeleteKeptLogs, handleListKeptLogs } from './endpoints/kept-logs.ts'
import { handleListKeys, handleSetKey } from './endpoints/keys.ts'
import { handleLogEnds, handleSearchBucket } from './endpoints/log-ends.ts'
import { handleLedLogs } from './endpoints/logs.ts'
import { handleReceiveMetadata } from './endpoints/metadata.ts'
import { handleFindJob, handleRemoveJob, handleRetryJob, handleShowOutcomes } from './endpoints/one-job.ts'
import { handleStoragePartition } from './endpoints/partition.ts'
import { handleStoragePartitions } from './endpoints/partitions.ts'
import { handlePing } from './endpoints/ping.ts'
import { handlePositions } from './endpoints/positions.ts'
import {
  handleClaimDatabase,
  handleCreateQueue,
  handlePassOnLimits,
  handlePassOnPause,
  handlePassOnPurge,
  handlePassOnResume,
} from './endpoints/queue-changes.ts'
import {
  handleCountReasons,
  handleDeleteQueue,
  handleDescribeQueue,
  handleListCoordinatedQueues,
  handleListJobs,
  handleListLetters,
  handleOpenQueue,
  handleResumeQueue,
  handleSurveyShareGroup,
} from './endpoints/queues.ts'
import { handleDeleteRecords, handleReadRecords, handleWriteRecords } from './endpoints/records.ts'
import {
  handleDefineRepeat,
  handleListRepeats,
  handlePauseRepeat,
  handleResumeRepeat,
  handleRunRepeat,
  handleStopRepeat,
} from './endpoints/repeats.ts'
import { handleReplayQueue } from './endpoints/replay.ts'
import {
  handleCancelDelayedRecords,
  handleMoveScheduledJob,
  handleShowSchedule,
} from './endpoints/schedules.ts'
import { handleStorageStatus } from './endpoints/status.ts'
import {
  handleAbortCoordinatedTransaction,
  handleDescribeCoordinatedTransaction,
  handleListCoordinatedTransactions,
  handleResolveLedTransaction,
} from './endpoints/transactions.ts'
import { handleSendUniqueJobs } from './endpoints/unique-jobs.ts'
import { REGISTRY } from './registry/endpoints.ts'

/** Endpoints under `/api/v1/storage`. */
export const STORAGE: readonly Endpoint<StorageContext>[] = [
  handleReceiveMetadata,
  handleStorageStatus,
  handleStorageFeatures,
  handleStoragePartitions,
  handleStoragePartition,
  handleShowDamage,
  handleGiveUpDamage,
  handleListKeptLogs,
  handleDeleteKeptLogs,
  handlePositions,
  handleLedLogs,
  handleCheckBucket,
  handleCountDeletions,
  handleLogEnds,
  handleSearchBucket,
  handleLedTopics,
  handleCoordinatedGroups,
  handleVersionTimes,
  handleReadRecords,
  handleDeleteRecords,
  handleWriteRecords,
  handleReceiveJobs,
  handleReceiveInOrder,
  handleAcknowledgeJobs,
  handleChangeTrackedJobs,
  handleReadTrackedJobs,
  handleReadJobEvents,
  handleShowSchedule,
  handleCancelDelayedRecords,
  handleMoveScheduledJob,
  handleSendUniqueJobs,
  handleListRepeats,
  handleDefineRepeat,
  handleStopRepeat,
  handleRunRepeat,
  handlePauseRepeat,
  handleResumeRepeat,
  handleOpenQueue,
  handleListCoordinatedQueues,
  handleDescribeQueue,
  handleListJobs,
  handleListLetters,
  handleCountReasons,
  handleSearchJobs,
  handleChangeJobs,
  handleReplayQueue,
  handleFindJob,
  handleShowFlow,
  handleCancelFlow,
  handleAwaitFlow,
  handleListKeys,
  handleSetKey,
  handleReadChildren,
  handleTellPresence,
  handleShowOutcomes,
  handleShowOldestJobs,
  handleRetryJob,
  handleRemoveJob,
  handleClaimDatabase,
  handleCreateQueue,
  handlePassOnPause,
  handlePassOnResume,
  handlePassOnLimits,
  handlePassOnPurge,
  handleResumeQueue,
  handleSurveyShareGroup,
  handleDeleteQueue,
  handleCopyRecords,
  handleCopyGroups,
  handleCopyShares,
  handleListCoordinatedGroups,
  handleDescribeCoordinatedGroup,
  handleCommitForGroup,
  handleDeleteCoordinatedGroup,
  handleListCoordinatedTransactions,
  handleDescribeCoordinatedTransaction,
  handleAbortCoordinatedTransaction,
  handleResolveLedTransaction,
  handleStoreAuditEvents,
  handleStorageSecurityReport,
]

export type StorageApiOptions = Pick<
  AppOptions,
  'version' | 'requests' | 'ownHosts' | 'onCrowd' | 'onClosing' | 'onBug'
> &
  Pick<Operations, 'scrape'> &
  Pick<CallersParts, 'reached'>

/** The REST API of a storage node. */
export async function storageApi(
  context: StorageContext,
  { scrape, reached, ...common }: StorageApiOptions,
): Promise<FastifyInstance> {
  const metadataVersion = () => context.node.metadataVersion
  const upgradePaths = [REPLICATION_SESSION.path, CALL_STREAM.path]
  const app = await createApp({ ...common, title: 'DMQ storage node', metadataVersion, upgradePaths })

  identifyCallers(app, { ...context, reached, onClosing: common.onClosing })
  const answers = new Answers(context.clock)
  await app.register(async scope => {
    keepRawJson(scope)
    takeRawValues(scope)
    scope.addContentTypeParser([LINES, PIECES], { parseAs: 'buffer' }, (_, body, done) => done(null, body))
    mount(scope, STORAGE, context, answers)
  })
  serveCallStreams(app, STORAGE, context, { ...context, ...common, reached, metadataVersion })
  await mountRegistry(app, REGISTRY, context, answers)
  mount(app, [handleInSync], context, answers)
  const { node } = context
  mount(
    app,
    OPERATIONS,
    { ...context, readiness: () => node.readiness(), scrape, brokerId: node.brokerId },
    answers,
  )
  return app
}

/** The endpoints that the controller asks on the session that this node has opened to it. */
export function storageSessionApi(
  context: StorageContext,
  onBug: (error: unknown, name: string) => void,
): SessionEndpoints<StorageContext> {
  return new SessionEndpoints([handleReceiveMetadata, handlePing], context, { onBug })
}
