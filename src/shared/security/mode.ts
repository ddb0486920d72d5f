/** The steps of each setting, from open to secure. */
export const STEPS = {
  tls: ['offered', 'required'],
  login: ['offered', 'required'],
  rights: ['off', 'logged', 'enforced'],
} as const

export type Settings = { readonly [Name in keyof typeof STEPS]: (typeof STEPS)[Name][number] }

/** What a cluster demands of its callers. `since`: when it was set, in epoch milliseconds; 0: never. */
export type Mode = Settings & { readonly since: number }

export const OPEN: Mode = { tls: 'offered', login: 'offered', rights: 'off', since: 0 }
export const SECURE: Settings = { tls: 'required', login: 'required', rights: 'enforced' }

/** True if the cluster refuses nobody. */
export function isOpen({ tls, login, rights }: Settings): boolean {
  return tls === 'offered' && login === 'offered' && rights !== 'enforced'
}

export function settingsOf({ tls, login, rights }: Settings): Settings {
  return { tls, login, rights }
}

export function modeText({ tls, login, rights }: Settings): string {
  return `TLS is ${tls}, login is ${login}, ACLs are ${rights}`
}
