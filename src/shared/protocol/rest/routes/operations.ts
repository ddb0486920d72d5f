import { clusterPermission } from 'dmq-wire/rest/needs'
import { rootRoute } from 'dmq-wire/rest/route'
import { ReadinessSchema } from '../schemas.ts'

export const live = rootRoute({
  name: 'live',
  method: 'GET',
  path: '/health/live',
  needs: 'nothing',
  schema: { summary: 'The process answers.' },
})

export const ready = rootRoute({
  name: 'ready',
  method: 'GET',
  path: '/health/ready',
  needs: 'nothing',
  schema: {
    summary: 'The process can do its work: 200, or 503 with the reasons why not.',
    response: { 200: ReadinessSchema, 503: ReadinessSchema },
  },
})

export const metrics = rootRoute({
  name: 'metrics',
  method: 'GET',
  path: '/metrics',
  needs: clusterPermission('DESCRIBE'),
  schema: {
    summary: 'Numbers of this process for Prometheus; docs/reference/metrics.md lists them.',
    response: {
      200: { description: 'text format 0.0.4', content: { 'text/plain': { schema: { type: 'string' } } } },
    },
  },
})

export const inSync = rootRoute({
  name: 'inSync',
  method: 'GET',
  path: '/health/in-sync',
  needs: 'nothing',
  schema: {
    summary: 'This node has caught up since it started: 200, or 503 with the reasons why not.',
    description:
      'The probe for rolling restarts. It then stays 200, also without the quorum, except while the node stops or its disk hangs. Under `dmq server` it also needs `/health/voter` of the metadata node.',
    response: { 200: ReadinessSchema, 503: ReadinessSchema },
  },
})

export const voter = rootRoute({
  name: 'voter',
  method: 'GET',
  path: '/health/voter',
  needs: 'nothing',
  schema: {
    summary:
      'This metadata node votes, and has caught up since it started: 200, or 503 with the reason why not.',
    description: 'It then stays 200, also without the quorum, unless the node is removed.',
    response: { 200: ReadinessSchema, 503: ReadinessSchema },
  },
})
