import * as routes from '../../../shared/protocol/rest/routes.ts'
import { storageEndpoint } from '../context.ts'

/**
 * Answers a controller that has heard nothing on the session for a while: it only wants to know that there is an answer.
 * This request comes on sessions alone.
 */
export const handlePing = storageEndpoint(routes.ping, () => ({}))
