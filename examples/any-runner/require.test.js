const { startCluster } = require('dmq/testing')
const { writeAndRead } = require('./orders.js')

const test = globalThis.it ?? require('node:test').test

test('a CommonJS module writes an order and reads it', () => writeAndRead(startCluster))
