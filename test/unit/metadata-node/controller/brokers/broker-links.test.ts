import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type BrokerLink,
  BrokerLinks,
} from '../../../../../src/metadata-node/controller/brokers/broker-links.ts'

function watchedLinks() {
  const links = new BrokerLinks()
  const events: string[] = []
  links.onOpened((brokerId, epoch) => events.push(`opened ${brokerId} ${epoch}`))
  links.onLost((brokerId, epoch, reason) => events.push(`lost ${brokerId} ${epoch}: ${reason}`))
  return { links, events }
}

/** A link that records why it is closed. */
function link(brokerId: number, brokerEpoch: number, closed: string[] = []): BrokerLink {
  return {
    brokerId,
    brokerEpoch,
    request: async () => ({ status: 200, body: null }),
    close: reason => void closed.push(`${brokerId} ${brokerEpoch}: ${reason}`),
  }
}

test('a link that breaks is told with its epoch, once', () => {
  const { links, events } = watchedLinks()
  const one = link(1, 10)
  links.opened(one)
  assert.ok(links.of(1, 10) === one && links.of(1, 11) === undefined)
  links.closed(one, 'reset')
  links.closed(one, 'reset')
  assert.deepEqual(events, ['opened 1 10', 'lost 1 10: reset'])
  assert.equal(links.of(1, 10), undefined)
})

test('a newer session of a broker replaces the older one, and nothing is lost', () => {
  const { links, events } = watchedLinks()
  const closed: string[] = []
  const [before, after] = [link(1, 10, closed), link(1, 12, closed)]
  links.opened(before)
  links.opened(after)
  links.closed(before, 'this broker opened another session')
  assert.deepEqual(closed, ['1 10: this broker opened another session'])
  assert.deepEqual(events, ['opened 1 10', 'opened 1 12'])
  assert.equal(links.of(1, 12), after)
})

test('what this node ends is not lost', () => {
  const { links, events } = watchedLinks()
  const closed: string[] = []
  const all = [link(1, 10, closed), link(2, 11, closed)]
  for (const each of all) links.opened(each)
  links.closeAll('over')
  for (const each of all) links.closed(each, 'over')
  assert.deepEqual(closed, ['1 10: over', '2 11: over'])
  assert.deepEqual(events, ['opened 1 10', 'opened 2 11'])
})

test('who does not listen any more hears nothing', () => {
  const links = new BrokerLinks()
  const events: number[] = []
  const unlisten = [links.onOpened(id => events.push(id)), links.onLost(id => events.push(id))]
  for (const each of unlisten) each()
  const one = link(1, 10)
  links.opened(one)
  links.closed(one, 'reset')
  assert.deepEqual(events, [])
})
