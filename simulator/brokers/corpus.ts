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
  { seed: 1, nodes: null, brokers: 4, why: 'a leader whose ISR is below its minimum' },
  { seed: 4, nodes: null, brokers: 4, why: 'the high watermark moves while an ISR is proposed' },
  { seed: 5, nodes: null, brokers: 4, why: 'a broker finds metadata on its disk by which it would lead' },
  { seed: 16, nodes: null, brokers: 4, why: 'a message of an older controller' },
  {
    seed: 20,
    nodes: null,
    brokers: 4,
    why: 'a leader proposes an ISR as it was; logs part over several leader epochs',
  },
  { seed: 28, nodes: null, brokers: 4, why: 'a storage node that is refused again and again' },
  {
    seed: 44,
    nodes: null,
    brokers: 4,
    why: 'a move is cancelled when those that were there before are lost',
  },
  { seed: 53, nodes: null, brokers: 4, why: 'moves that wait for their turn' },
  { seed: 61, nodes: null, brokers: 4, why: 'a write that is overtaken by a cut' },
  { seed: 89, nodes: null, brokers: 4, why: 'a write that fails' },
  { seed: 171, nodes: null, brokers: 4, why: 'a process is taken for the one before it' },
  { seed: 297, nodes: null, brokers: 4, why: 'a member of a proposed ISR has registered again' },
  { seed: 200_104, nodes: null, brokers: 3, why: 'damage to records that the other replica has deleted' },
  { seed: 900_264, nodes: null, brokers: 3, why: 'a registration arrives after that of the next process' },
  { seed: 960_763, nodes: null, brokers: 4, why: 'the whole oldest part of a journal cannot be read' },
  { seed: 1_020_918, nodes: null, brokers: 5, why: 'a repeated registration arrives after heartbeats' },
  { seed: 1_021_552, nodes: null, brokers: 5, why: 'the batch behind a damaged one has a wrong offset' },
  { seed: 1_103_918, nodes: null, brokers: 5, why: 'a move is replaced, and has added the only sound copy' },
]
