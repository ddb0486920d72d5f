// A test file's name says what it needs: `NAME.test.ts` nothing, `NAME.cluster.test.ts` a cluster, and `NAME.outside.test.ts`
// software that npm does not install.

import { projectFiles } from '../../test/harness/files.ts'

export const KINDS = ['unit', 'cluster', 'outside'] as const
export type Kind = (typeof KINDS)[number]

export function kindOf(file: string): Kind {
  return KINDS.find(kind => file.endsWith(`.${kind}.test.ts`)) ?? 'unit'
}

/** Returns the test files of one kind in these folders. */
export function testFiles(kind: Kind, folders: readonly string[] = ['test']): string[] {
  return projectFiles(folders.map(folder => `${folder}/**/*.test.ts`)).filter(file => kindOf(file) === kind)
}

/** The parts of two test files, and what only the weekly parts run. */
export const TESTS_BY_OTHER_NAMES = [
  'test/api/{contract,hostile}/*',
  'test/soak/long/*',
  'test/simulator/mutations/types.ts',
]
