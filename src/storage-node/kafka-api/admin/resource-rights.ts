import { type Operation, onCluster, onGroup, onTopic, type Permission } from 'dmq-wire/security/acl'
import { RESOURCE } from '../../../shared/protocol/kafka/apis/describe-configs.ts'

type Resource = { readonly resourceType: number; readonly resourceName: string }

/** Returns the right on something that has configs. Those of brokers belong to the cluster. */
export function onResource(operation: Operation, { resourceType, resourceName }: Resource): Permission {
  if (resourceType === RESOURCE.topic) return onTopic(operation, resourceName)
  return resourceType === RESOURCE.group ? onGroup(operation, resourceName) : onCluster(operation)
}
