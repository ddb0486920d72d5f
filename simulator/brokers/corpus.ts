import type { KeptSeed } from '../corpus.ts'

/** Seeds of the whole system that showed something once. */
export type KeptBrokerSeed = KeptSeed & { readonly brokers: number }

export const BROKER_CORPUS: readonly KeptBrokerSeed[] = [
  { seed: 5, nodes: null, brokers: 5, why: 'a storage node that is stopped before it could register' },
  {
    seed: 8,
    nodes: null,
    brokers: 5,
    why: 'a registration that counts after its process has stopped, which never heard of it',
  },
  { seed: 8, nodes: null, brokers: 4, why: 'a storage node that is refused again and again' },
  { seed: 11, nodes: null, brokers: 4, why: 'a broker finds metadata on its disk by which it would lead' },
  {
    seed: 14,
    nodes: null,
    brokers: 4,
    why: 'a move is cancelled when those that were there before are lost',
  },
  { seed: 17, nodes: null, brokers: 4, why: 'a leader proposes an ISR as it was' },
  { seed: 20, nodes: null, brokers: 4, why: 'a leader whose ISR is below its minimum' },
  { seed: 35, nodes: null, brokers: 4, why: 'a message of an older controller' },
  { seed: 48, nodes: null, brokers: 4, why: 'moves that wait for their turn' },
  { seed: 86, nodes: null, brokers: 4, why: 'a process is taken for the one before it' },
  { seed: 151, nodes: null, brokers: 4, why: 'an ISR is proposed, and its fate is not known' },
  { seed: 13, nodes: null, brokers: 4, why: 'logs part over several leader epochs' },
  { seed: 200_173, nodes: null, brokers: 3, why: 'a late answer looks like a gap of the leader' },
  { seed: 200_104, nodes: null, brokers: 3, why: 'damage to records that the other replica has deleted' },
  { seed: 900_264, nodes: null, brokers: 3, why: 'a registration arrives after that of the next process' },
  { seed: 960_763, nodes: null, brokers: 4, why: 'the whole oldest part of a journal cannot be read' },
  { seed: 1_020_918, nodes: null, brokers: 5, why: 'a repeated registration arrives after heartbeats' },
  { seed: 1_021_552, nodes: null, brokers: 5, why: 'the batch behind a damaged one has a wrong offset' },
  { seed: 1_103_918, nodes: null, brokers: 5, why: 'a move is replaced, and has added the only sound copy' },
]
