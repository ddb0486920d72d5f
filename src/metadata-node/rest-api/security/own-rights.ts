import {
  OPERATIONS,
  type Operation,
  onCluster,
  onGroup,
  onTopic,
  type Permission,
} from 'dmq-wire/security/acl'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { allowsSomeTopic } from '../../../shared/security/authorizer.ts'
import { metadataEndpoint } from '../context.ts'

const ASKED = Object.keys(OPERATIONS).filter(name => name !== 'ALL') as Operation[]

export const handleDescribeRights = metadataEndpoint(
  routes.describeRights,
  ({ security }, { caller, query: { topic, group } }) => {
    const access = security.accessOf(caller)
    const allowed = (needs: readonly Permission[]): string[] =>
      needs.filter(need => access.sees(need)).map(({ operation }) => operation)
    return {
      principal: caller.principal,
      hasUsers: security.table.users.size > 0,
      cluster: allowed([...ASKED, 'ADMINISTER' as const].map(onCluster)),
      createsTopics: access.sees(onCluster('CREATE')) || allowsSomeTopic(security.table, caller, 'CREATE'),
      topic: topic === undefined ? [] : allowed(ASKED.map(operation => onTopic(operation, topic))),
      group: group === undefined ? [] : allowed(ASKED.map(operation => onGroup(operation, group))),
    }
  },
)
