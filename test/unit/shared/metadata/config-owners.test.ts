import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decide } from '../../../../src/shared/metadata/commands/change-own-config.ts'
import { TOPICS_ARE_QUEUES } from '../../../../src/shared/metadata/features.ts'
import type { Image } from '../../../../src/shared/metadata/image.ts'

const SESSION = 'consumer.session.timeout.ms'
const OF_A_QUEUE = {
  'errors.deadletterqueue.copy.record.enable': 'true',
  'errors.deadletterqueue.topic.name': 'dlq.invoice-mails-1234',
  'share.auto.offset.reset': 'earliest',
  'share.isolation.level': 'read_committed',
  'share.release.backoff.mode': 'exponential',
}

function isTaken(
  level: number,
  owners: number,
  name: string,
  config: Record<string, string | null>,
): boolean {
  const ownConfigs = Array.from({ length: owners }, (_, i) => ({
    kind: 'group',
    name: `invoice-mails-${i}`,
    config: OF_A_QUEUE,
  })).sort((a, b) => (a.name < b.name ? -1 : 1))
  const image = { cluster: { features: { 'metadata.version': level }, ownConfigs } } as unknown as Image
  return 'changes' in decide(image, { type: 'ChangeOwnConfigCommand', time: 0, kind: 'group', name, config })
}

test('own configs: 1,000 owners before there are queues, and then as many as 5,000 queues', () => {
  const takes = (level: number, owners: number): boolean =>
    isTaken(level, owners, 'new', { [SESSION]: '50000' })
  assert.deepEqual([takes(TOPICS_ARE_QUEUES - 1, 999), takes(TOPICS_ARE_QUEUES - 1, 1_000)], [true, false])
  assert.deepEqual([takes(TOPICS_ARE_QUEUES, 5_000), takes(TOPICS_ARE_QUEUES, 5_500)], [true, false])
})

test('own configs: one can be taken away beyond the limit', () => {
  assert.ok(isTaken(TOPICS_ARE_QUEUES, 5_500, 'invoice-mails-7', { 'share.isolation.level': null }))
})
