import type { KeptSeed } from '../corpus.ts'

/** Seeds of the whole system that lead to a rare case. A change of the simulator changes their runs: `npm run mutate` then names new ones. */
export type KeptBrokerSeed = KeptSeed & { readonly brokers: number }

export const BROKER_CORPUS: readonly KeptBrokerSeed[] = [
  { seed: 1, nodes: null, brokers: 4, why: 'a leader whose ISR is below its minimum' },
  { seed: 2, nodes: null, brokers: 4, why: 'moves that wait for their turn; batches wait for a full buffer' },
  { seed: 8, nodes: null, brokers: 4, why: 'a broker finds metadata on its disk by which it would lead' },
  { seed: 9, nodes: null, brokers: 4, why: 'a message of an older controller' },
  { seed: 11, nodes: null, brokers: 4, why: 'a node starts on an empty folder, and had the last copy' },
  { seed: 13, nodes: null, brokers: 4, why: 'a storage node that is refused again and again' },
  { seed: 17, nodes: null, brokers: 4, why: 'a missing disk returns' },
  { seed: 19, nodes: null, brokers: 4, why: 'a process is taken for the one before it' },
  { seed: 21, nodes: null, brokers: 4, why: 'a write that is overtaken by a truncation' },
  { seed: 25, nodes: null, brokers: 4, why: 'a registration arrives after that of the next process' },
  {
    seed: 27,
    nodes: null,
    brokers: 4,
    why: 'a move is cancelled when those that were there before are lost',
  },
  { seed: 31, nodes: null, brokers: 4, why: 'the high watermark moves while an ISR is proposed' },
  { seed: 39, nodes: null, brokers: 4, why: 'logs part over several leader epochs' },
  { seed: 116, nodes: null, brokers: 4, why: 'a member of a proposed ISR has registered again' },
  { seed: 154, nodes: null, brokers: 4, why: 'a write that fails' },
  {
    seed: 46,
    nodes: null,
    brokers: 5,
    why: 'the controller would give up a move whose new replica is needed',
  },
  {
    seed: 10_386,
    nodes: null,
    brokers: 4,
    why: 'a new leader has damage in records that the other replica has deleted',
  },
]
