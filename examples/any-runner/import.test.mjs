import { startCluster } from 'dmq/testing'
import { writeAndRead } from './orders.js'

const test = globalThis.it ?? (await import('node:test')).test

test('an ES module writes an order and reads it', () => writeAndRead(startCluster))
