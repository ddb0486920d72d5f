import { FatalError } from 'dmq-wire/base/errors'
import type { Refusal } from '../../metadata-node/raft/output.ts'
import { LeftBehind } from '../process.ts'

/** The cluster has gone on without this data directory. An empty one can take its place. */
const LEFT_BEHIND: readonly Refusal['reason'][] = ['replacedReceiver', 'fenced']

const REMEDIES: Partial<Record<Refusal['reason'], string>> = {
  wipedReceiver:
    'Put the original data directory back. If it is lost, remove the node from the quorum (dmq quorum remove), start it, and add ' +
    'it again (dmq quorum add). While a majority of the metadata nodes runs on its own disks, no acknowledged data is lost.',
  replacedReceiver:
    'It was replaced. Move the folder aside, and start the node with an empty one: it joins by itself.',
  rewoundReceiver:
    'It was put back from an older copy, and the node must not go on with it. Remove the node from the quorum (dmq quorum remove), ' +
    'empty the folder, and add the node again (dmq quorum add).',
  rewoundQuorum:
    'The metadata nodes that lead were put back from older copies, and have lost what was acknowledged; this one still has it. Keep a ' +
    'copy of this folder. docs/operating/metadata-recovery.md, "Backup and restore", tells how to go on from it, or from theirs.',
}

/** Returns why a node must not go on with the data directory that it has. Null: the refused message says nothing against it. */
export function unfitDisk(folder: string, { reason, text }: Refusal, joins: boolean): FatalError | null {
  const remedy = REMEDIES[reason]
  if (remedy === undefined && reason !== 'fenced') return null
  // Such a node waits for the controller, which knows whether it is the old disk or the new one.
  if (joins && reason === 'wipedReceiver') return null
  const message = remedy === undefined ? `${folder}: ${text}` : `${folder}: ${text}. ${remedy}`
  return joins && LEFT_BEHIND.includes(reason) ? new LeftBehind(message) : new FatalError(message)
}
