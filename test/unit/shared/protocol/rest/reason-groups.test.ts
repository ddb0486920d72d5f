import assert from 'node:assert/strict'
import { test } from 'node:test'
import { reasonGroupOf } from '../../../../../src/shared/protocol/rest/reason-groups.ts'

test('the group of a reason lacks what differs between jobs, and keeps what tells the cause', () => {
  const groups = {
    'connect ECONNREFUSED 10.0.3.17:5432; at Socket.connect (net.js:1:2)': 'connect ECONNREFUSED <address>',
    'connect ETIMEDOUT [2001:db8::1]:443': 'connect ETIMEDOUT <address>',
    '550 no mailbox ada.l+x@example.co.uk': '550 no mailbox <email>',
    'GET https://api.example.com/users/17?x=1 failed with status 503': 'GET <url> failed with status 503',
    'order 1042 of cus_9s6XKzkNRiz8i3 is locked': 'order <n> of cus_<id> is locked',
    'no row 3f2b8c1e-0a4d-4c55-9e1f-7b6a5d4c3b2a since 2026-01-04T09:00:00.123Z': 'no row <id> since <time>',
    'S3 gave no sha256 within 5000ms': 'S3 gave no sha256 within <n>',
    'Error: order 101 not found': 'Error: order <n> not found',
    'Error: getaddrinfo ENOTFOUND a.example.com': 'Error: getaddrinfo ENOTFOUND <address>',
    'connect ECONNREFUSED ::1:5432': 'connect ECONNREFUSED <address>',
    'Request failed with status code 502': 'Request failed with status code 502',
    'Error: 429': 'Error: 429',
    '': '',
  }
  for (const [reason, group] of Object.entries(groups)) assert.equal(reasonGroupOf(reason), group)
})
