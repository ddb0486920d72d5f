import { lowerBound } from '../base/lower-bound.ts'
import { canonical } from './canonical.ts'
import type { ClusterConfig } from './cluster-config.ts'
import type { ClusterRow } from './cluster-row.ts'

/** A consumer group by its id, or a broker by its id as text. It need not exist. */
export type ConfigOwner = { readonly kind: 'broker' | 'group'; readonly name: string }

/** The configs that are set for one owner. */
export type OwnConfig = ConfigOwner & { readonly config: ClusterConfig }

export function ownConfigOf({ ownConfigs = [] }: ClusterRow, owner: ConfigOwner): ClusterConfig | undefined {
  const found = ownConfigs[positionOfOwner(ownConfigs, owner)]
  return found?.kind === owner.kind && found.name === owner.name ? found.config : undefined
}

/** Returns where the configs of an owner are, or would be. */
export function positionOfOwner(all: readonly OwnConfig[], { kind, name }: ConfigOwner): number {
  return lowerBound(all.length, i => (all[i]!.kind === kind ? all[i]!.name < name : all[i]!.kind < kind))
}

const TEXTS = new WeakMap<OwnConfig, string>()

/** Returns its canonical JSON. That is kept, since a change of one owner leaves those of all others as they are. */
export function textOfOwnConfig(own: OwnConfig): string {
  let text = TEXTS.get(own)
  if (text === undefined) {
    text = canonical(own)
    TEXTS.set(own, text)
  }
  return text
}
