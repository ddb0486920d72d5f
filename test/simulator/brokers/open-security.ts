import type { Image } from '../../../src/shared/metadata/image.ts'
import type { SecurityClock } from '../../../src/shared/security/security.ts'
import { Security } from '../../../src/shared/security/security.ts'

/** The parts of a context for logins and rights, in a cluster without certificates. */
export function openSecurity(image: () => Image, clock: SecurityClock) {
  return {
    security: new Security({ table: () => image().security, clock, seedOf: name => name }),
    equipment: () => ({ certificate: null, listeners: [] }),
  }
}
