import type { Session } from './session.ts'

/** Says that a list may lack something, because some brokers did not answer. */
export function noteSilent(
  note: Session['note'],
  { silent = [] }: { readonly silent?: readonly number[] },
  what: string,
): void {
  if (silent.length === 0) return
  const who = silent.length === 1 ? `broker ${silent[0]} does` : `brokers ${silent.join(', ')} do`
  note('BROKERS_SILENT', `${who} not answer: ${what} may be missing`)
}
