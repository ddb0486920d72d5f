import type { Relatives } from '../../../shared/protocol/peers/bulk-messages.ts'
import type { Status } from '../rules/status.ts'
import { isAwaited } from '../store/changes/tell-parent.ts'

const MAX = { queues: 20, ids: 3 }

/** Notes the parents that wait for a job, and the children that it waits for: its removal concerns them too. */
export function noteRelatives(all: Relatives[], status: Status): void {
  const { parent, children } = status
  if (parent !== undefined && isAwaited(status)) {
    const ids = count(all, parent.queue, 'parent')?.ids
    if (ids !== undefined && ids.length < MAX.ids && !ids.includes(parent.id)) ids.push(parent.id)
  }
  if (children !== undefined && children.open > 0)
    for (const queue of children.queues) count(all, queue, 'child')
}

function count(all: Relatives[], queue: string, relation: Relatives['relation']): Relatives | undefined {
  let own = all.find(one => one.queue === queue && one.relation === relation)
  if (own === undefined && all.length < MAX.queues) {
    own = { queue, relation, jobs: 0, ids: [] }
    all.push(own)
  }
  if (own !== undefined) own.jobs += 1
  return own
}
