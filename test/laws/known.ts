// The breaches that do not end a seed: faults that are not fixed yet, and exceptions of the manual that no clause knows. Each excuses only
// its own situation. Whoever fixes one deletes it here.

import type { Excuse } from './judge/excuses.ts'

export const KNOWN: Readonly<Record<string, Excuse>> = {}
