/** The pages of the header. `key` comes after `g`. `isForAll`: it needs no right on the cluster. */
export const PLACES = [
  { path: '', name: 'Now', key: 'n', isForAll: false },
  { path: 'topics', name: 'Topics', key: 't', isForAll: true },
  { path: 'groups', name: 'Groups', key: 'c', isForAll: true },
  { path: 'queues', name: 'Queues', key: 'j', isForAll: true },
  { path: 'schemas', name: 'Schemas', key: 's', isForAll: true },
  { path: 'brokers', name: 'Brokers', key: 'b', isForAll: false },
  { path: 'quorum', name: 'Quorum', key: 'q', isForAll: false },
  { path: 'timeline', name: 'Time line', key: 'h', isForAll: false },
  { path: 'access', name: 'Access', key: 'a', isForAll: false },
  { path: 'audit', name: 'Audit', key: 'u', isForAll: false },
] as const
