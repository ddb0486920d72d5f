import { onGroup } from 'dmq-wire/security/acl'
import { sleep } from '../../../shared/io/clock.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { ApiError, RequestOf, ResponseOf } from '../../../shared/protocol/kafka/apis/api.ts'
import {
  ACQUIRE_MODES,
  CLOSES_SESSION,
  OPENS_SESSION,
  sharedPartition,
  shareFetch,
} from '../../../shared/protocol/kafka/apis/share-groups.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { DONE, refusal } from '../admin/controller-change.ts'
import type { KafkaCall, KafkaContext } from '../handler.ts'
import { handler } from '../handler.ts'
import { answerBytesMax, WAIT_MS_MAX } from '../records/fetch.ts'
import { lacking } from '../rights.ts'
import { type Applied, applyAcknowledgements, hasAcknowledgements, outcomeOf } from './acknowledging.ts'
import { JobFetch } from './job-fetch.ts'
import { PartitionAnswers, type SessionRequest } from './session-request.ts'
import { idsFault, queueFault } from './share-faults.ts'
import type { ShareSession } from './share-sessions.ts'

type Request = RequestOf<typeof shareFetch>
type Response = ResponseOf<typeof shareFetch>
type Answers = PartitionAnswers<typeof sharedPartition>

/**
 * ShareFetch, versions 1 and 2. It is answered as soon as it has a record: `MinBytes` and `BatchSize` have no effect. READ on
 * each topic is asked for with its partitions. All rights are asked for again before records go out.
 */
export const handleShareFetch = handler(
  shareFetch,
  { needs: ({ groupId }) => (groupId ? [onGroup('READ', groupId)] : []) },
  async (context, asked, call) => {
    const { broker, delivery } = context
    const session =
      idsFault(asked.groupId, asked.memberId) ??
      faultOf(asked) ??
      (asked.shareSessionEpoch === CLOSES_SESSION
        ? null
        : queueFault(broker.clusterView.image, asked.groupId!)) ??
      sessionOf(context, asked, call)
    const answer: Response | ApiError =
      'errorCode' in session ? session : await serve(context, { delivery, session, call }, asked)
    if (isResponse(answer)) return answer
    // Clients ask again at once.
    if (answer.errorCode === KAFKA_ERRORS.SHARE_SESSION_LIMIT_REACHED)
      await sleep(broker.clock, waitMsOf(asked))
    return shareFetch.refuse(asked, answer, call.version)
  },
)

function isResponse(answer: Response | ApiError): answer is Response {
  return 'responses' in answer
}

function waitMsOf({ maxWaitMs }: Request): number {
  return Math.max(0, Math.min(maxWaitMs, WAIT_MS_MAX))
}

function faultOf(asked: Request): ApiError | null {
  const { isRenewAck, maxBytes, minBytes, maxRecords, maxWaitMs, shareAcquireMode: mode } = asked
  if (isRenewAck && [maxBytes, minBytes, maxRecords, maxWaitMs].some(limit => limit !== 0))
    return refusal(
      'INVALID_REQUEST',
      'with IsRenewAck, MaxBytes, MinBytes, MaxRecords and MaxWaitMs must be 0',
    )
  if (asked.shareSessionEpoch === OPENS_SESSION && hasAcknowledgements(asked))
    return refusal('INVALID_REQUEST', 'a request that opens a session cannot have acknowledgements')
  return Object.values<number>(ACQUIRE_MODES).includes(mode)
    ? null
    : refusal('INVALID_REQUEST', `the acquire mode is ${mode}; expected 0 or 1`)
}

function sessionOf(
  { shareSessions }: KafkaContext,
  asked: Request,
  { client }: KafkaCall,
): ShareSession | ApiError {
  const { groupId, memberId, shareSessionEpoch: epoch } = asked
  return epoch === OPENS_SESSION
    ? shareSessions.open(groupId!, memberId!, client)
    : shareSessions.resume(groupId!, memberId!, epoch)
}

async function serve(
  context: KafkaContext,
  request: SessionRequest,
  asked: Request,
): Promise<Response | ApiError> {
  const { broker, shareSessions } = context
  const { session, call } = request
  const answers: Answers = new PartitionAnswers(sharedPartition)
  const isLast = asked.shareSessionEpoch === CLOSES_SESSION
  const full = isLast ? null : updateSession(context, session, asked)
  if (full !== null) return full

  const { lockMs } = shareRulesOf(broker.clusterView.image.cluster, session.group)
  const fetch = new JobFetch(context, request, {
    owner: { ...session.holder, lockMs, request: '', call: shareSessions.newCall() },
    max: isLast || asked.maxBytes === 0 ? 0 : asked.maxRecords,
    bytesMax: answerBytesMax(context, asked.maxBytes),
    form: asked.shareAcquireMode === ACQUIRE_MODES.recordLimit ? 'exact' : 'batches',
  })
  try {
    const applied = await applyAcknowledgements(request, asked)
    await fetch.tryOnce()
    const closing = isLast ? shareSessions.close(session) : null
    await Promise.all([
      closing,
      commitAcknowledgements(applied, fetch, answers),
      fetch.finish(waitMsOf(asked)),
    ])

    const refused = call.access.isJudged ? lacking(call.access, [onGroup('READ', session.group)]) : null
    if (refused !== null) return refused
    for (const { place, ...fields } of fetch.handOut()) answers.set(place, fields)
    return { throttleTimeMs: 0, ...DONE, acquisitionLockTimeoutMs: lockMs, ...answers.withHints(request) }
  } finally {
    fetch.end()
  }
}

function updateSession(
  { shareSessions }: KafkaContext,
  session: ShareSession,
  { topics, forgottenTopicsData }: Request,
): ApiError | null {
  return shareSessions.update(
    session,
    topics.flatMap(({ topicId, partitions }) =>
      partitions.map(one => ({ topicId, partition: one.partitionIndex })),
    ),
    forgottenTopicsData.flatMap(({ topicId, partitions }) =>
      partitions.map(partition => ({ topicId, partition })),
    ),
  )
}

async function commitAcknowledgements(
  applied: readonly Applied[],
  fetch: JobFetch,
  answers: Answers,
): Promise<void> {
  const committing = applied.map(async one => {
    const { errorCode, errorMessage } = await outcomeOf(one, fetch.commitOf(one.share))
    answers.set(one.place, { acknowledgeErrorCode: errorCode, acknowledgeErrorMessage: errorMessage })
  })
  await Promise.all(committing)
}
