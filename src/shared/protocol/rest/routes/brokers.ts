import { BrokerSchema } from 'dmq-wire/rest/broker-schemas'
import { ALL_NODES, clusterPermission, STORAGE_NODES } from 'dmq-wire/rest/needs'
import { WriteQuery } from 'dmq-wire/rest/queries'
import { metadataRoute } from 'dmq-wire/rest/route'
import { StorageControllerHeartbeatAnswer, StorageControllerHeartbeatBody } from '../isr-schemas.ts'
import { DrainProgressSchema } from '../move-schemas.ts'
import {
  BrokerParams,
  DeleteQuery,
  HeartbeatAnswer,
  HeartbeatBody,
  PlannedWriteQuery,
  ReadQuery,
  RegisterBrokerBody,
} from '../schemas.ts'
import { ServiceHeartbeatBody, StorageHeartbeatAnswer, StorageHeartbeatBody } from '../sync-schemas.ts'

/** Heartbeats need no credentials, and keep the controller busy: many long ones at once could cost it its leadership. */
const HEARTBEAT_BYTES_MAX = 256 * 1024

export const describeBroker = metadataRoute({
  name: 'describeBroker',
  method: 'GET',
  path: '/brokers/:brokerId',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'A broker.',
    params: BrokerParams,
    querystring: ReadQuery,
    response: { 200: BrokerSchema },
  },
})

export const drain = metadataRoute({
  name: 'drain',
  method: 'POST',
  path: '/brokers/:brokerId/drain',
  needs: clusterPermission('ALTER'),
  schema: {
    summary: 'The broker hands leadership over where another can take it, and gets no new replicas.',
    params: BrokerParams,
    querystring: PlannedWriteQuery,
    response: { 200: DrainProgressSchema },
  },
})

export const undrain = metadataRoute({
  name: 'undrain',
  method: 'DELETE',
  path: '/brokers/:brokerId/drain',
  needs: clusterPermission('ALTER'),
  schema: {
    summary: 'The broker is no longer drained or decommissioned.',
    params: BrokerParams,
    querystring: PlannedWriteQuery,
    response: { 200: DrainProgressSchema },
  },
})

export const decommission = metadataRoute({
  name: 'decommission',
  method: 'POST',
  path: '/brokers/:brokerId/decommission',
  needs: clusterPermission('ALTER'),
  schema: {
    summary: 'The broker is drained, and its replicas move to others.',
    params: BrokerParams,
    querystring: PlannedWriteQuery,
    response: { 200: DrainProgressSchema },
  },
})

export const describeDrain = metadataRoute({
  name: 'describeDrain',
  method: 'GET',
  path: '/brokers/:brokerId/drain',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'How far a drain or decommission is, and why what is left is not moved yet.',
    params: BrokerParams,
    querystring: ReadQuery,
    response: { 200: DrainProgressSchema },
  },
})

export const describeDecommission = metadataRoute({
  name: 'describeDecommission',
  method: 'GET',
  path: '/brokers/:brokerId/decommission',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'How far a drain or decommission is, and why what is left is not moved yet.',
    params: BrokerParams,
    querystring: ReadQuery,
    response: { 200: DrainProgressSchema },
  },
})

export const heartbeat = metadataRoute({
  name: 'heartbeat',
  method: 'POST',
  path: '/heartbeat/:brokerId',
  needs: STORAGE_NODES,
  bodyBytesMax: HEARTBEAT_BYTES_MAX,
  schema: {
    summary: 'A broker says that it lives, and how far its metadata is.',
    params: BrokerParams,
    body: HeartbeatBody,
    response: { 200: HeartbeatAnswer },
  },
})

export const storageHeartbeat = metadataRoute({
  name: 'storageHeartbeat',
  method: 'POST',
  path: '/storage-heartbeat',
  needs: STORAGE_NODES,
  bodyBytesMax: HEARTBEAT_BYTES_MAX,
  schema: {
    summary: 'A storage node says that it lives; the answer says what it has to do about its metadata.',
    body: StorageHeartbeatBody,
    response: { 200: StorageHeartbeatAnswer },
  },
})

export const storageControllerHeartbeat = metadataRoute({
  name: 'storageControllerHeartbeat',
  method: 'POST',
  path: '/storage-controller-heartbeat',
  needs: STORAGE_NODES,
  schema: {
    summary: 'A storage node says that it lives, and what it does with each of these partitions.',
    body: StorageControllerHeartbeatBody,
    response: { 200: StorageControllerHeartbeatAnswer },
  },
})

export const registerBroker = metadataRoute({
  name: 'registerBroker',
  method: 'POST',
  path: '/brokers',
  needs: STORAGE_NODES,
  schema: {
    summary: 'Registers a broker.',
    description:
      'Without incarnationId it is ONLINE at once; with it, when its heartbeats show that it has caught up. 200: a repeat. ' +
      'With the header DMQ-Replaces-Epoch it is refused unless that is the present epoch of the broker (0: none), so that a late request does no harm.',
    body: RegisterBrokerBody,
    querystring: WriteQuery,
    response: { 200: BrokerSchema, 201: BrokerSchema },
  },
})

export const serviceHeartbeat = metadataRoute({
  name: 'serviceHeartbeat',
  method: 'POST',
  path: '/heartbeat',
  needs: ALL_NODES,
  bodyBytesMax: HEARTBEAT_BYTES_MAX,
  schema: {
    summary: 'A node of either kind says that it lives. Metadata nodes prove the cluster key.',
    body: ServiceHeartbeatBody,
    response: { 200: HeartbeatAnswer },
  },
})

export const unregisterBroker = metadataRoute({
  name: 'unregisterBroker',
  method: 'DELETE',
  path: '/brokers/:brokerId',
  needs: clusterPermission('ALTER'),
  mayBePassedOn: true,
  schema: {
    summary: 'Removes a broker permanently; refused while it holds replicas.',
    params: BrokerParams,
    querystring: DeleteQuery,
    response: { 204: { type: 'null', description: 'removed' } },
  },
})
