import { DmqError } from 'dmq-wire/base/errors'
import { Answer } from '../../../shared/http/answer.ts'
import { timeoutOf, within } from '../../../shared/io/clock.ts'
import { batchWith } from '../../../shared/protocol/kafka/records.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { loginNeeded } from '../../../shared/rest/rights/judge.ts'
import { AUDIT_TOPIC } from '../../../shared/security/audit-event.ts'
import { storageEndpoint } from '../context.ts'

const COMMIT_MS = 5_000

const notNow = (why: string): DmqError => new DmqError('LEADER_NOT_AVAILABLE', why)

export const handleStoreAuditEvents = storageEndpoint(
  routes.storeAuditEvents,
  async ({ broker, clock, createAuditTopic }, { caller: { node }, body }) => {
    // Also while the cluster is open.
    if (node === undefined) throw loginNeeded()
    const topic = broker.clusterView.image.topic(AUDIT_TOPIC)
    if (topic === undefined) {
      await createAuditTopic()
      throw notNow(`the topic ${AUDIT_TOPIC} is not there yet`)
    }

    await broker.capacity()
    const led = broker.led(topic, 0)
    if ('refused' in led) throw notNow(`this node does not lead ${AUDIT_TOPIC} now`)
    if (broker.writeFault !== null) throw notNow(broker.writeFault)
    // No node can write events in the name of another.
    const values = body.events.map(event => JSON.stringify({ ...event, node: `${node.kind}-${node.id}` }))
    const batch = batchWith(
      values.map(value => ({ key: null, value: Buffer.from(value) })),
      { timestamp: clock.epoch() },
    )
    const result = led.hosted.appendAsLeader(batch, { needsMinIsr: true })
    if (result.kind !== 'appended') throw notNow(`${AUDIT_TOPIC} has too few in-sync replicas`)
    const committed = new Promise<boolean>(resolve => led.hosted.whenCommitted(result.endOffset, resolve))
    if (!(await within(committed, timeoutOf(clock, COMMIT_MS), clock, false)))
      throw notNow(`the followers of ${AUDIT_TOPIC} do not confirm`)
    return new Answer(204)
  },
)
