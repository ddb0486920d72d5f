// The entries that Raft writes for itself. Storage nodes get them among the commands, so their names are known outside `raft/`.

/** Starts each leader's term, so that entries of older terms can commit (section 5.4.2; thesis 6.4). */
export const NO_OP = 'NoOpCommand'
/** Entry 1 of every cluster: its id, and its voters with the UUIDs of their data directories. */
export const FOUND_CLUSTER = 'FoundClusterCommand'
/** Changes who gets the log and who votes (section 6). */
export const CHANGE_MEMBERS = 'ChangeMembersCommand'
