import { bytes, i16, i32, i64, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

const principal = { principalType: text, principalName: text }
const token = {
  ...principal,
  tokenRequesterPrincipalType: text.since(3),
  tokenRequesterPrincipalName: text.since(3),
  issueTimestampMs: i64,
  expiryTimestampMs: i64,
  maxTimestampMs: i64,
  tokenId: text,
  hmac: bytes,
}
const expiry = { errorCode: i16, expiryTimestampMs: i64, throttleTimeMs: i32 }

export const createDelegationToken = api({
  key: 38,
  name: 'CreateDelegationToken',
  versions: [1, 3],
  flexible: 2,
  request: {
    ownerPrincipalType: text.since(3).nullable(),
    ownerPrincipalName: text.since(3).nullable(),
    renewers: list(struct(principal)),
    maxLifetimeMs: i64,
  },
  response: { errorCode: i16, ...token, throttleTimeMs: i32 },
})

export const renewDelegationToken = api({
  key: 39,
  name: 'RenewDelegationToken',
  versions: [1, 2],
  flexible: 2,
  request: { hmac: bytes, renewPeriodMs: i64 },
  response: expiry,
})

export const expireDelegationToken = api({
  key: 40,
  name: 'ExpireDelegationToken',
  versions: [1, 2],
  flexible: 2,
  request: { hmac: bytes, expiryTimePeriodMs: i64 },
  response: expiry,
})

export const describeDelegationToken = api({
  key: 41,
  name: 'DescribeDelegationToken',
  versions: [1, 3],
  flexible: 2,
  request: { owners: list(struct(principal)).nullable() },
  response: {
    errorCode: i16,
    tokens: list(struct({ ...token, renewers: list(struct(principal)) })),
    throttleTimeMs: i32,
  },
})
