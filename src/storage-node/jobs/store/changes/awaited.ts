import type { Change } from 'dmq-wire/rest/job-change-schemas'
import type { AwaitedChange } from 'dmq-wire/rest/pending-schemas'
import type { Effects } from '../effects.ts'

/**
 * Returns the children and parents that must be notified because of the effects from index `since` on.
 * Returns null if there are none.
 */
export function awaitedSince(effects: Effects, since: number): AwaitedChange | null {
  if (effects.length === since) return null
  const families = effects.of('family', since)
  const reports = effects
    .of('outgoing', since)
    .flatMap(({ about, high }) => (about === 'reports' ? high : []))
  return families.length + reports.length === 0 ? null : { families, reports }
}

export function awaitedTogether(all: readonly AwaitedChange[]): AwaitedChange {
  return {
    families: [...new Set(all.flatMap(({ families }) => families))],
    reports: all.flatMap(({ reports }) => reports),
  }
}

export function isRemoval({ remove, removeAll, cancel, unschedule }: Change): boolean {
  return (remove ?? removeAll ?? cancel ?? unschedule) !== undefined
}
