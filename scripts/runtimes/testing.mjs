// Starts a cluster of the packed `dmq/testing` on whichever runtime runs this file, and restarts a broker.

import { startCluster } from 'dmq/testing'

const cluster = await startCluster({ brokers: 3 })
await cluster.createTopic('t')
await cluster.produce('t', { value: 'hello' })
const leader = await cluster.leader('t')
await leader.kill()
await leader.start()
await cluster.settled({ withinMs: 150_000 })
console.log((await cluster.records('t'))[0].value)
await cluster.stop()
