import { DmqError } from '../../../shared/base/errors.ts'
import { supports } from '../../../shared/metadata/features.ts'
import type { StorageContext } from '../context.ts'

/** An older leader would drop what it does not know, so it is refused here. `what` ends with its verb: "unique jobs need". */
export function requireLevel({ node }: StorageContext, level: number, what: string): void {
  if (!supports(node.image.cluster, level))
    throw new DmqError('INVALID_REQUEST', `${what} metadata.version ${level}. Run: dmq features upgrade`)
}
