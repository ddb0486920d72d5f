import { clusterPermission, METADATA_NODES } from 'dmq-wire/rest/needs'
import { WriteQuery } from 'dmq-wire/rest/queries'
import { metadataRoute, storageRoute } from 'dmq-wire/rest/route'
import { FindingsSchema } from '../history-schemas.ts'
import { ReadQuery } from '../schemas.ts'
import {
  AclList,
  AclsQuery,
  AddAclsBody,
  ChangeModeBody,
  ChangeRevocationsBody,
  DeleteAclsBody,
  ExplainAccessQuery,
  ModeView,
  NodeReport,
  RevocationList,
  SecurityView,
  Suggestions,
  UserParams,
} from '../security-schemas.ts'

const BODY_BYTES_MAX = 8 * 1024 * 1024

export const listAcls = metadataRoute({
  name: 'listAcls',
  method: 'GET',
  path: '/security/acls',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'ACLs: who may do what. The query is a filter.',
    querystring: AclsQuery,
    response: { 200: AclList },
  },
})

export const addAcls = metadataRoute({
  name: 'addAcls',
  method: 'POST',
  path: '/security/acls',
  needs: clusterPermission('ADMINISTER'),
  bodyBytesMax: BODY_BYTES_MAX,
  mayBePassedOn: true,
  schema: {
    summary: 'Adds ACLs, all in one step. Answers with those that are new.',
    body: AddAclsBody,
    querystring: WriteQuery,
    response: { 200: AclList },
  },
})

export const removeAcls = metadataRoute({
  name: 'removeAcls',
  method: 'POST',
  path: '/security/acls/delete',
  needs: clusterPermission('ADMINISTER'),
  bodyBytesMax: BODY_BYTES_MAX,
  mayBePassedOn: true,
  schema: {
    summary: 'Removes the ACLs that match any of the filters, and answers with them.',
    body: DeleteAclsBody,
    querystring: WriteQuery,
    response: { 200: AclList },
  },
})

export const suggestAcls = metadataRoute({
  name: 'suggestAcls',
  method: 'GET',
  path: '/security/acls/suggestions',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'ACLs that would allow what the nodes have refused, or would have, since they started.',
    response: { 200: Suggestions },
  },
})

export const explainAccess = metadataRoute({
  name: 'explainAccess',
  method: 'GET',
  path: '/explain/access/:user',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'What a user may do with a resource, which rule decides that, and what would allow it.',
    params: UserParams,
    querystring: ExplainAccessQuery,
    response: { 200: FindingsSchema },
  },
})

export const describeSecurity = metadataRoute({
  name: 'describeSecurity',
  method: 'GET',
  path: '/security',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'The security mode, the certificates of all nodes, and the clients without TLS or login.',
    response: { 200: SecurityView },
  },
})

export const changeSecurity = metadataRoute({
  name: 'changeSecurity',
  method: 'PATCH',
  path: '/security',
  needs: clusterPermission('ADMINISTER'),
  schema: {
    summary:
      'Takes a step towards a secure cluster, or back. A step that would cut somebody off names them, and needs force.',
    body: ChangeModeBody,
    querystring: WriteQuery,
    response: { 200: ModeView },
  },
})

export const listRevocations = metadataRoute({
  name: 'listRevocations',
  method: 'GET',
  path: '/security/revocations',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'Disabled users, deleted users and revoked certificates, the oldest first.',
    querystring: ReadQuery,
    response: { 200: RevocationList },
  },
})

export const changeRevocations = metadataRoute({
  name: 'changeRevocations',
  method: 'PATCH',
  path: '/security/revocations',
  needs: clusterPermission('ADMINISTER'),
  bodyBytesMax: 2 * 1024 * 1024,
  schema: {
    summary:
      'Disables users and revokes certificates, which ends their connections; or takes that back. Answers with what has changed.',
    body: ChangeRevocationsBody,
    querystring: WriteQuery,
    response: { 200: RevocationList },
  },
})

export const securityReport = metadataRoute({
  name: 'securityReport',
  method: 'GET',
  path: '/security/report',
  needs: METADATA_NODES,
  schema: {
    summary: 'The certificate of this node, its listeners, and the callers that it has seen.',
    response: { 200: NodeReport },
  },
})

export const storageSecurityReport = storageRoute(securityReport)
