import { handleLive, handleReady } from './health.ts'
import { handleMetrics } from './metrics.ts'

export type { Operations } from './endpoint.ts'

/** Endpoints for watching a process: the same at both kinds of node. */
export const OPERATIONS = [handleLive, handleReady, handleMetrics]
