import type { Caller, NodeName } from 'dmq-wire/security/caller'
import type { Sender } from '../base/foreign-nodes.ts'

/** The header in which a node says which one it is. */
export const CLAIM_HEADER = 'dmq-caller'

/** What tells a node from a copy of it. Commands leave it out. */
export type ProcessClaim = Pick<Sender, 'incarnationId' | 'url' | 'clusterId'>

/** `for`: the caller whose request the node passes on. */
export type Claim = { readonly node: NodeName; readonly process?: ProcessClaim; readonly for?: Caller }

type Key = { prove(...parts: string[]): string; verify(proof: string, ...parts: string[]): boolean }

/** Returns a function that makes the header of a node's request. Its proof is good for that method and path alone. */
export function claimsOf(
  node: NodeName,
  key: Key,
  processOf?: () => ProcessClaim,
): (method: string, url: URL, onBehalfOf?: string) => Record<string, string> {
  return (method, { pathname, search }, onBehalfOf) => {
    const own = JSON.stringify({ node, process: processOf?.() })
    const json = onBehalfOf === undefined ? own : `${own.slice(0, -1)},"for":${onBehalfOf}}`
    const claim = Buffer.from(json).toString('base64url')
    return { [CLAIM_HEADER]: `${claim}.${key.prove('caller', method, `${pathname}${search}`, claim)}` }
  }
}

/** Null: the header does not prove the cluster key. Nothing of it is parsed before. */
export function parseClaim(header: string, method: string, path: string, key: Key): Claim | null {
  const [claim = '', proof = ''] = header.split('.', 2)
  return key.verify(proof, 'caller', method, path, claim)
    ? (JSON.parse(Buffer.from(claim, 'base64url').toString()) as Claim)
    : null
}

export function senderOf({ node, process }: Claim): Sender {
  return { incarnationId: null, url: null, clusterId: null, ...process, ...node }
}
