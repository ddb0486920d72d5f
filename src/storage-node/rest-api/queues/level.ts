import { requireSupport } from '../../../shared/metadata/features.ts'
import type { StorageContext } from '../context.ts'

/** Tells a caller at once that a message cannot be sent yet. `what` ends with its verb: "unique jobs need". */
export function requireLevel(
  { node }: StorageContext,
  { since: level = 0 }: { readonly since?: number },
  what: string,
): void {
  requireSupport(node.image.cluster, level, what)
}
