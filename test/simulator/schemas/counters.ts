/** Events that a batch of runs with the schema registry must have had. Without them it proves nothing. */
export const SCHEMA_COUNTERS = {
  schemasRegistered: 'must',
  subjectsRemoved: 'must',
  registriesRead: 'must',
  registriesUnavailable: 'must',
  registrationsInDoubt: 'must',
} as const satisfies Record<string, 'must' | 'may'>
