import type { TestContext } from 'node:test'
import { LEADER_CALLS } from '../../src/storage-node/jobs/leader/calls.ts'
import type { JobLeader } from '../../src/storage-node/jobs/leader/job-leader.ts'
import type { LeaderRequest, QueueLeaders } from '../../src/storage-node/jobs/leader/leader-client.ts'

/** Makes a call at this very leader, whether or not it still leads. */
export function callAt<Name extends keyof typeof LEADER_CALLS>(
  leader: JobLeader,
  name: Name,
  request: LeaderRequest<Name>,
): ReturnType<(typeof LEADER_CALLS)[Name]['serve']> {
  return LEADER_CALLS[name].serve(leader, {
    topicId: leader.store.queueLog.hosted.topicId,
    ...request,
  } as never) as never
}

type Fate = (send: () => Promise<any>, request: any) => unknown

/** Has `fate` decide on each call of one name that a node makes. `send` passes it on. */
export function interceptCalls(
  t: TestContext,
  client: QueueLeaders,
  name: keyof typeof LEADER_CALLS,
  fate: Fate,
) {
  const ask = client.ask.bind(client)
  return t.mock.method(client, 'ask', (...asked: Parameters<typeof ask>) =>
    asked[0] === name ? fate(() => ask(...asked), asked[2]) : ask(...asked),
  )
}

/** The same for only the next such call. */
export function interceptCall(
  t: TestContext,
  client: QueueLeaders,
  name: keyof typeof LEADER_CALLS,
  fate: Fate,
) {
  const own = t.mock.fn((send => send()) as Fate)
  own.mock.mockImplementationOnce(fate)
  interceptCalls(t, client, name, own)
  return own
}
