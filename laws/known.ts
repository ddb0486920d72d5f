// The faults that the laws find, and that are not fixed yet. Each excuses only its own situation. Whoever fixes one deletes it here.

import type { Excuse } from './judge/excuses.ts'

export const KNOWN: Readonly<Record<string, Excuse>> = {}
