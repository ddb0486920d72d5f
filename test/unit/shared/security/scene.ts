import type { Acl, Operation } from 'dmq-wire/security/acl'
import { anonymousAt, userAt } from 'dmq-wire/security/caller'
import { FEATURES } from '../../../../src/shared/metadata/features.ts'
import { Image } from '../../../../src/shared/metadata/image.ts'
import { apply } from '../../../../src/shared/metadata/metadata.ts'
import type { Access } from '../../../../src/shared/security/access.ts'
import { allowing } from '../../../../src/shared/security/application-acls.ts'
import type { AuditLine } from '../../../../src/shared/security/audit.ts'
import type { Settings } from '../../../../src/shared/security/mode.ts'
import { Security, type SecurityParts } from '../../../../src/shared/security/security.ts'
import { FakeClock } from '../../metadata-node/consensus/fake-clock.ts'
import type { Intent } from '../metadata/machine.ts'

export const ORIGIN = { listener: 'KAFKA', address: '10.0.0.1', isEncrypted: true }

/** Metadata with its security, on a clock that a test moves. */
export class SecurityScene {
  readonly image = new Image()
  readonly clock = new FakeClock()
  readonly lines: AuditLine[] = []
  readonly security: Security

  constructor(parts: Partial<SecurityParts> = {}, level: number = FEATURES['metadata.version'].max) {
    this.security = new Security({
      table: () => this.image.security,
      clock: this.clock,
      tell: line => this.lines.push(line),
      seedOf: name => name,
      ...parts,
    })
    this.do({ type: 'UpdateFeaturesCommand', levels: { 'metadata.version': level } })
  }

  do(intent: Intent) {
    const applied = apply(this.image, { time: 1_000, ...intent } as never, this.image.version + 1)
    this.security.review()
    return 'rejected' in applied ? applied.rejected : applied.changes.length
  }

  set(settings: Partial<Settings>): void {
    this.do({ type: 'SetSecurityModeCommand', settings: { ...this.image.security.mode, ...settings } })
  }

  add(...add: Acl[]): void {
    this.do({ type: 'ChangeAclsCommand', add, remove: [] })
  }

  accessOf(user: string): Access {
    return this.security.accessOf(userAt(ORIGIN, user, 'PLAIN'))
  }
}

export const allow = (user: string, operation: Operation, topic: string): Acl =>
  allowing(user.includes(':') ? user : `User:${user}`, operation, 'TOPIC', topic)
export const deny = (...rule: Parameters<typeof allow>): Acl => ({ ...allow(...rule), permission: 'DENY' })

/** For handlers that are tested without logins. */
export const OPEN_SECURITY = new SecurityScene().security
export const STRANGER = anonymousAt(ORIGIN)
