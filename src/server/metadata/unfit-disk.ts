import { FatalError } from '../../base/errors.ts'
import type { Refusal } from '../../raft/output.ts'

const REMEDIES: Partial<Record<Refusal['reason'], string>> = {
  wipedReceiver:
    'Put the original data directory back. If it is lost, remove the node from the quorum (dmq quorum remove), start it, and add ' +
    'it anew (dmq quorum add). While a majority of the metadata nodes runs on its own disks, no acknowledged data is lost.',
  rewoundReceiver:
    'It was put back from an older copy, and the node must not go on with it. Remove the node from the quorum (dmq quorum remove), ' +
    'empty the folder, and add the node anew (dmq quorum add).',
  rewoundQuorum:
    'The metadata nodes that lead were put back from older copies, and have lost what was acknowledged; this one still has it. Keep a ' +
    'copy of this folder. docs/operating/backup-and-recovery.md, "Backup and restore", tells how to go on from it, or from theirs.',
}

/** Returns why a node must not go on with the data directory that it has. Null: the refused message says nothing against it. */
export function unfitDisk(folder: string, { reason, text }: Refusal): FatalError | null {
  if (reason === 'fenced') return new FatalError(`${folder}: ${text}`)
  const remedy = REMEDIES[reason]
  return remedy === undefined ? null : new FatalError(`${folder}: ${text}. ${remedy}`)
}
