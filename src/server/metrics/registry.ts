import type { Exposition } from '../../shared/base/exposition.ts'
import type { Registry } from '../../storage-node/registry/registry.ts'

export function registryMetrics(exposition: Exposition, registry: Registry): void {
  exposition.gauge(
    {
      name: 'dmq_registry_bytes',
      help: "Memory of this node's copy of the schema registry, as counted against its limit.",
    },
    () => registry.known.bytes,
  )
  exposition.gauge(
    {
      name: 'dmq_registry_skipped_records',
      help: 'Records of _schemas that this node has read, and does not understand.',
    },
    () => registry.known.skipped,
  )
}
