import type { Exposition } from '../../shared/base/exposition.ts'
import { AUDIT_KINDS } from '../../shared/security/audit.ts'
import { SECURE } from '../../shared/security/mode.ts'
import type { NodeSecurity } from '../security/node-security.ts'

export function securityMetrics(scrape: Exposition, { security, watch }: NodeSecurity): void {
  scrape.gauges(
    {
      name: 'dmq_certificate_expiry_timestamp_seconds',
      help: 'When a certificate of this node expires, or one of its issuers.',
      labels: ['use'],
    },
    tell => {
      for (const [use, expiresAt] of watch.expiries) tell(expiresAt / 1_000, { use })
    },
  )
  scrape.gauge(
    {
      name: 'dmq_certificate_files_bad',
      help: 'Certificates whose files are bad now. The old ones stay in force.',
    },
    () => watch.faults,
  )
  scrape.gauges(
    {
      name: 'dmq_security_strict',
      help: '1: TLS or a login is required, or ACLs are enforced.',
      labels: ['setting'],
    },
    tell => {
      for (const setting of ['tls', 'login', 'rights'] as const)
        tell(Number(security.mode[setting] === SECURE[setting]), { setting })
    },
  )
  scrape.counters(
    {
      name: 'dmq_audit_events_total',
      help: 'Logins, failed logins, refusals, what would be refused, and changes.',
      labels: ['kind'],
    },
    tell => {
      for (const kind of AUDIT_KINDS) tell(security.audit.countOf(kind), { kind })
    },
  )
  const { queue } = security.audit
  scrape.gauge(
    {
      name: 'dmq_audit_unstored_events',
      help: 'Events of this node that wait to be stored in the audit log.',
    },
    () => queue.size,
  )
  scrape.counter(
    { name: 'dmq_audit_dropped_events_total', help: 'Events that were dropped, since too many waited.' },
    () => queue.dropped,
  )
}
