import { DmqError, FatalError, messageOf } from 'dmq-wire/base/errors'

/** The content of the disk is no longer certain: no message that rests on it may be sent, and nothing is tried again. */
export function writeFailed(error: unknown): FatalError {
  return new FatalError(
    `the Raft log could not be written (${messageOf(error)}), so this node stops: fix the disk or make room on it, then start the ` +
      'node again. While a majority of the metadata nodes runs, the cluster goes on without it.',
  )
}

export function stopping(): DmqError {
  return new DmqError('NOT_CONTROLLER', 'the node is stopping')
}
