import { chownSync, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster } from '../harness/cluster.ts'
import { needsRoot } from '../harness/platform.ts'

const NOBODY = 65_534
/** The user may read every file, since the project may lie in a private folder. It may not write or signal what is root's. */
const AS_NOBODY = [
  'setpriv',
  `--reuid=${NOBODY}`,
  `--regid=${NOBODY}`,
  '--clear-groups',
  '--securebits=+no_setuid_fixup',
  '--inh-caps=+dac_read_search',
  '--ambient-caps=+dac_read_search',
]

/** Why nodes cannot start as after a boot here; false: they can. */
export const CANNOT_BOOT = needsRoot('nodes of another user whose old process ids are taken').skip

const tallyOf = ({ home }: Cluster): string => join(home, 'taken-pids')

/** Lets each node start as a service does after a boot: as an ordinary user, while a process of root has the pid that it had before. */
export function startAsAfterBoot(cluster: Cluster): void {
  if (CANNOT_BOOT) return
  chownSync(cluster.home, NOBODY, NOBODY)
  const takeOldPid = ['python3', join(import.meta.dirname, 'take-old-pid.py')]
  for (const node of cluster.all)
    node.runtime = [...takeOldPid, join(node.folder, 'lock'), tallyOf(cluster), ...AS_NOBODY, ...node.runtime]
}

/** Returns how many starts found a lock whose pid was taken. */
export function startsWithTakenPid(cluster: Cluster): number {
  return existsSync(tallyOf(cluster)) ? readFileSync(tallyOf(cluster), 'utf8').split('\n').length - 1 : 0
}
