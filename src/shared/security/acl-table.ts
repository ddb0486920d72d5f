import type { Acl, AclFilter, ResourceType } from 'dmq-wire/security/acl'
import { aclKey, aclOf, EVERY, isExact, matchesFilter } from 'dmq-wire/security/acl'

/** The rules of one principal for one type of resource, by their names. */
type Rules = {
  readonly LITERAL: Map<string, Set<Acl>>
  readonly PREFIXED: Map<string, Set<Acl>>
  /** The lengths that prefixes have, each with the number of its rules. */
  readonly lengths: Map<number, number>
}

/** All ACLs of a cluster. To find those for a request takes the same time, however many others there are. */
export class AclTable {
  readonly #all = new Map<string, Acl>()
  readonly #byType = new Map<ResourceType, Map<string, Rules>>()

  get size(): number {
    return this.#all.size
  }

  all(): IteratorObject<Acl> {
    return this.#all.values()
  }

  has(acl: Acl): boolean {
    return this.#all.has(aclKey(acl))
  }

  /** Returns those of the rules that are not in the table, each once. */
  lacking(acls: readonly Acl[]): Acl[] {
    const found = new Map<string, Acl>()
    for (const acl of acls) {
      const key = aclKey(acl)
      if (!this.#all.has(key)) found.set(key, aclOf(acl))
    }
    return [...found.values()]
  }

  /** Goes through all rules, unless the filter names a single one. */
  matching(filter: AclFilter): Acl[] {
    return this.matchingAny([filter])
  }

  /** Returns each rule once that some filter matches. It goes through all rules at most once, however many filters there are. */
  matchingAny(filters: readonly AclFilter[]): Acl[] {
    const found = new Set<Acl>()
    const wide: AclFilter[] = []
    for (const filter of filters) {
      if (!isExact(filter)) wide.push(filter)
      else {
        const acl = this.#all.get(aclKey(filter))
        if (acl !== undefined) found.add(acl)
      }
    }
    if (wide.length === 0) return [...found]

    const byPrincipal = Map.groupBy(wide, ({ principal }) => principal)
    const ofAnybody = byPrincipal.get(undefined) ?? []
    for (const acl of this.#all.values()) {
      const matches = (filter: AclFilter): boolean => matchesFilter(acl, filter)
      if (ofAnybody.some(matches) || byPrincipal.get(acl.principal)?.some(matches)) found.add(acl)
    }
    return [...found]
  }

  /** The rule must be new. */
  add(given: Acl): void {
    const acl = aclOf(given)
    const { principal, resourceType, patternType, resourceName } = acl
    this.#all.set(aclKey(acl), acl)
    const principals = entry(this.#byType, resourceType, () => new Map<string, Rules>())
    const rules = entry(principals, principal, () => ({
      LITERAL: new Map(),
      PREFIXED: new Map(),
      lengths: new Map(),
    }))
    entry(rules[patternType], resourceName, () => new Set<Acl>()).add(acl)
    if (patternType === 'PREFIXED') count(rules.lengths, resourceName.length, 1)
  }

  /** The rule must be there. */
  remove(given: Acl): void {
    const key = aclKey(given)
    const acl = this.#all.get(key)!
    const { principal, resourceType, patternType, resourceName } = acl
    this.#all.delete(key)
    const principals = this.#byType.get(resourceType)!
    const rules = principals.get(principal)!
    const named = rules[patternType].get(resourceName)!
    named.delete(acl)
    if (named.size === 0) rules[patternType].delete(resourceName)
    if (patternType === 'PREFIXED') count(rules.lengths, resourceName.length, -1)
    if (rules.LITERAL.size + rules.PREFIXED.size === 0) principals.delete(principal)
  }

  /** Returns the rules of a principal that apply to a resource. */
  about(principal: string, type: ResourceType, name: string): Acl[] {
    const rules = this.#byType.get(type)?.get(principal)
    if (rules === undefined) return []
    const found = [...(rules.LITERAL.get(name) ?? []), ...(rules.LITERAL.get(EVERY) ?? [])]
    for (const length of rules.lengths.keys())
      if (length <= name.length) found.push(...(rules.PREFIXED.get(name.slice(0, length)) ?? []))
    return found
  }

  /** Yields all rules of a principal for a type of resource. */
  *of(principal: string, type: ResourceType): Generator<Acl> {
    const rules = this.#byType.get(type)?.get(principal)
    if (rules === undefined) return
    for (const named of [rules.LITERAL, rules.PREFIXED]) for (const some of named.values()) yield* some
  }
}

function entry<K, V>(map: Map<K, V>, key: K, make: () => V): V {
  if (!map.has(key)) map.set(key, make())
  return map.get(key)!
}

function count(counts: Map<number, number>, key: number, more: number): void {
  const now = (counts.get(key) ?? 0) + more
  if (now === 0) counts.delete(key)
  else counts.set(key, now)
}
