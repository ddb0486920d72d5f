/** Chance, where the system needs it. */
export interface Random {
  /** A random number in [0, 1). */
  fraction(): number
  uuid(): string
}
