import { clusterPermission, topicPermission } from 'dmq-wire/rest/needs'
import { RecordsParams } from 'dmq-wire/rest/record-schemas'
import { storageRoute } from 'dmq-wire/rest/route'
import Type from 'typebox'
import {
  CopiedGroupsAnswer,
  CopiedGroupsBody,
  CopiedSharesAnswer,
  CopiedSharesBody,
  CopyAnswer,
  CopyQuery,
  PIECES,
  PIECES_BYTES_MAX,
} from '../copy-schemas.ts'

export const copyRecords = storageRoute({
  name: 'copyRecords',
  method: 'POST',
  path: '/copies/:topic',
  needs: topicPermission('WRITE'),
  audit: 'use',
  bodyBytesMax: PIECES_BYTES_MAX,
  bodyType: PIECES,
  isIdempotent: true,
  schema: {
    summary: 'For dmq copy: appends batches with their offsets to partitions that this node leads.',
    description:
      'A piece is appended only if it begins at the end of the log. Either way the answer has that end, when it is committed.',
    params: RecordsParams,
    querystring: CopyQuery,
    body: Type.String({
      description: 'pieces: partition (i32), offset (i64), start of the log (i64), length (i32), batches',
    }),
    response: { 200: CopyAnswer },
  },
})

export const copyGroups = storageRoute({
  name: 'copyGroups',
  method: 'POST',
  path: '/copied-groups',
  needs: clusterPermission('DESCRIBE'),
  audit: 'change',
  bodyBytesMax: 32 * 2 ** 20,
  isIdempotent: true,
  schema: {
    summary:
      'For dmq copy: sets offsets, by default only forward, in topics that are being copied, for groups without members that this node coordinates.',
    body: CopiedGroupsBody,
    response: { 200: CopiedGroupsAnswer },
  },
})

export const copyShares = storageRoute({
  name: 'copyShares',
  method: 'POST',
  path: '/copied-shares',
  needs: clusterPermission('DESCRIBE'),
  audit: 'change',
  bodyBytesMax: 64 * 2 ** 20,
  isIdempotent: true,
  schema: {
    summary:
      'For dmq copy: replaces the state of a share group without members, in topics that are being copied, at its coordinator.',
    body: CopiedSharesBody,
    response: { 200: CopiedSharesAnswer },
  },
})
