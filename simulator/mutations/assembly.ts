import { type Mutation, mutation } from './mutation.ts'

/** Rooms that the assembly of a storage node fails to connect. */
export const ASSEMBLY_BUGS: readonly Mutation[] = [
  {
    ...mutation(
      'producer ids from before the upgrade are not exchanged',
      'ASM',
      'src/server/storage/assembly.ts',
      'producerIds.requireUnique()',
      'producerIds.stockUp()',
    ),
    brokers: 4,
    scenario: 'upgrades',
  },
]
