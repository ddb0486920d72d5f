import type { Caller, NodeName } from './caller.ts'

/** The header in which a node says which one it is. */
export const CLAIM_HEADER = 'dmq-caller'

/** `for`: the caller whose request the node passes on. */
export type Claim = { readonly node: NodeName; readonly for?: Caller }

type Key = { prove(...parts: string[]): string; verify(proof: string, ...parts: string[]): boolean }

/** Returns a function that makes the header of a node's request. Its proof is good for that method and path alone. */
export function claimsOf(
  node: NodeName,
  key: Key,
): (method: string, url: URL, onBehalfOf?: string) => Record<string, string> {
  return (method, { pathname, search }, onBehalfOf) => {
    const json = `{"node":${JSON.stringify(node)}${onBehalfOf === undefined ? '' : `,"for":${onBehalfOf}`}}`
    const claim = Buffer.from(json).toString('base64url')
    return { [CLAIM_HEADER]: `${claim}.${key.prove('caller', method, `${pathname}${search}`, claim)}` }
  }
}

/** Null: the header does not prove the cluster key. Nothing of it is parsed before. */
export function claimIn(header: string, method: string, path: string, key: Key): Claim | null {
  const [claim = '', proof = ''] = header.split('.', 2)
  return key.verify(proof, 'caller', method, path, claim)
    ? (JSON.parse(Buffer.from(claim, 'base64url').toString()) as Claim)
    : null
}
