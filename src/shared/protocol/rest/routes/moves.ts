import { clusterPermission } from 'dmq-wire/rest/needs'
import { WriteQuery } from 'dmq-wire/rest/queries'
import { metadataRoute } from 'dmq-wire/rest/route'
import {
  ElectionsAnswer,
  ElectionsBody,
  MoveThrottleBody,
  MoveThrottleState,
  ReassignmentList,
  ReassignmentParams,
  ReassignmentsAnswer,
  ReassignmentsBody,
  RebalanceAnswer,
  RebalanceBody,
  RebalanceState,
} from '../move-schemas.ts'
import { PlannedWriteQuery, ReadQuery } from '../schemas.ts'

export const electLeaders = metadataRoute({
  name: 'electLeaders',
  method: 'POST',
  path: '/elections',
  needs: clusterPermission('ALTER'),
  mayBePassedOn: true,
  schema: {
    summary:
      'Elects leaders: the preferred ones, or for a partition without a leader the live replica with the longest log (UNCLEAN: data may be lost).',
    body: ElectionsBody,
    querystring: WriteQuery,
    response: { 200: ElectionsAnswer },
  },
})

export const describeThrottle = metadataRoute({
  name: 'describeThrottle',
  method: 'GET',
  path: '/reassignments/throttle',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary:
      'How many partitions are moved at a time, how many wait, and how fast they are copied. The controller answers: it is configured for it.',
    response: { 200: MoveThrottleState },
  },
})

export const setThrottle = metadataRoute({
  name: 'setThrottle',
  method: 'PATCH',
  path: '/reassignments/throttle',
  needs: clusterPermission('ALTER_CONFIGS'),
  mayBePassedOn: true,
  schema: {
    summary:
      'Changes how many partitions are moved at a time, or how fast they are copied; what is left out stays. Moves that have begun go on.',
    body: MoveThrottleBody,
    querystring: WriteQuery,
    response: { 200: MoveThrottleState },
  },
})

export const listReassignments = metadataRoute({
  name: 'listReassignments',
  method: 'GET',
  path: '/reassignments',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'Partitions whose replicas are being moved, or are to be, and what each waits for.',
    querystring: ReadQuery,
    response: { 200: ReassignmentList },
  },
})

export const alterReassignments = metadataRoute({
  name: 'alterReassignments',
  method: 'POST',
  path: '/reassignments',
  needs: clusterPermission('ALTER'),
  mayBePassedOn: true,
  schema: {
    summary:
      'Moves replicas, a limited number of partitions at a time: those that are added first, the others go when these are in sync.',
    body: ReassignmentsBody,
    querystring: WriteQuery,
    response: { 200: ReassignmentsAnswer },
  },
})

export const cancelReassignment = metadataRoute({
  name: 'cancelReassignment',
  method: 'DELETE',
  path: '/reassignments/:topic/:partition',
  needs: clusterPermission('ALTER'),
  mayBePassedOn: true,
  schema: {
    summary: 'Cancels the move of a partition: its replicas are those of before.',
    params: ReassignmentParams,
    querystring: WriteQuery,
    response: { 204: { type: 'null', description: 'cancelled' } },
  },
})

export const rebalance = metadataRoute({
  name: 'rebalance',
  method: 'POST',
  path: '/rebalance',
  needs: clusterPermission('ALTER'),
  schema: {
    summary: 'Evens out replicas and leaders: a plan with a reason for each move; without dryRun it starts.',
    body: RebalanceBody,
    querystring: PlannedWriteQuery,
    response: { 200: RebalanceAnswer },
  },
})

export const describeRebalance = metadataRoute({
  name: 'describeRebalance',
  method: 'GET',
  path: '/rebalance',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary:
      'Whether a rebalance is under way. The controller answers: below level 2 of metadata.version only it knows.',
    response: { 200: RebalanceState },
  },
})

export const stopRebalance = metadataRoute({
  name: 'stopRebalance',
  method: 'DELETE',
  path: '/rebalance',
  needs: clusterPermission('ALTER'),
  schema: {
    summary: 'Ends a rebalance: moves that were begun go on, no others follow.',
    querystring: WriteQuery,
    response: { 204: { type: 'null', description: 'no rebalance is under way any more' } },
  },
})
