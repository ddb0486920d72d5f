import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KAFKA_ERRORS } from '../../../../../src/shared/protocol/kafka/error-codes.ts'
import {
  ShareSession,
  ShareSessions,
} from '../../../../../src/storage-node/kafka-api/share/share-sessions.ts'
import { Machine } from '../../../shared/metadata/machine.ts'

test('a share session that takes the partitions of all sessions beyond the limit is closed', () => {
  const sessions = new ShareSessions({ broker: { clusterView: new Machine() } } as never, 3)
  const add = (member: string, ...partitions: number[]) => {
    const session = sessions.open('g', member, { isOpen: true } as never)
    assert(session instanceof ShareSession)
    const places = partitions.map(partition => ({ topicId: 't', partition }))
    return sessions.update(session, places, [])?.errorCode ?? KAFKA_ERRORS.NONE
  }
  assert.equal(add('a', 0, 1), KAFKA_ERRORS.NONE)
  assert.equal(add('b', 0, 1), KAFKA_ERRORS.SHARE_SESSION_LIMIT_REACHED)
  assert.deepEqual(
    ['a', 'b'].map(member => sessions.resume('g', member, 1) instanceof ShareSession),
    [true, false],
  )
  assert.equal(add('c', 0), KAFKA_ERRORS.NONE)
})
