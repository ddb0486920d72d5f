import type { ReceiveBody, ReceivedJob, ReceiveInOrderBody } from 'dmq-wire/rest/job-schemas'
import type { EndSignal } from '../../../shared/base/end-signal.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { StorageContext } from '../context.ts'

/** `topic`: the one whose permissions guard its jobs. */
export type AskedQueue = { readonly group: string; readonly topic: Topic; readonly log: Topic }
export type ReceiveAsked = Omit<ReceiveInOrderBody, 'queues'> & Pick<ReceiveBody, 'window'>

/** One request of a worker at this node. `began`: monotonic milliseconds. */
export type Reception = {
  readonly context: StorageContext
  readonly body: ReceiveAsked
  readonly worker: string
  readonly began: number
  /** Aborted when the worker is gone. */
  readonly left: EndSignal
  /** The connection of the request, if that has others too. */
  readonly stream: object | undefined
  /** Throws if the worker may not have jobs any more. */
  readonly checkRights: () => void
  /** Counts the bytes of jobs that go out, for the quota and until they are read. */
  readonly count: (group: string, bytes: number) => void
}

/** The jobs of each queue. `heldMs`: no job may begin for so long. */
export type Received = { readonly received: ReceivedJob[][]; readonly heldMs: number }
