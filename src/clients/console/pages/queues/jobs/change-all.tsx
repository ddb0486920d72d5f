import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { PHASES_OF, STATE_FILTERS } from '../../../../../shared/protocol/rest/job-phases.ts'
import { phaseCountsOf } from '../../../../../shared/protocol/rest/older-words.ts'
import { ownPhasesOf } from '../../../../../shared/protocol/rest/queue-counts.ts'
import type { QueueView } from '../../../../../shared/protocol/rest/queue-view-schemas.ts'
import { Problem } from '../../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog, useWork } from '../../../parts/dialog.tsx'
import { Choice } from '../../../parts/fields.tsx'
import { dmq } from '../../../text/commands.ts'
import { some } from '../../../text/numbers.ts'
import { type Bulk, changeAll, countAll, isPurge } from './all-matches.ts'
import { sumOf } from './filter.tsx'

type Props = Closable & {
  readonly queue: QueueView
  readonly bulk: Bulk
  readonly onDone: (outcome: string) => void
}

/** Counts the jobs that match, and asks before it changes them. */
export function ChangeAll({ queue, bulk, close, onDone }: Props): VNode {
  const { action, phases, filter } = bulk
  const [found, setFound] = useState<number | null>()
  const [append, setAppend] = useState(false)
  const [progress, setProgress] = useState('')
  const counting = useWork()
  useEffect(() => {
    const left = new AbortController()
    const own = ownPhasesOf(queue.name, queue.schedule?.topic, phases)
    const inStates = sumOf(phaseCountsOf(queue), own)
    counting.start(() => countAll(bulk, own, inStates, left.signal).then(setFound))
    return () => left.abort()
  }, [])
  const name = queue.displayName ?? queue.name
  const states = isPurge(bulk) && phases[0] === 'available' ? ['available', 'blocked'] : phases
  const jobs = some(found, states.length > 2 ? 'job' : `${states.join(' or ')} job`)
  return (
    <Dialog title={`${action.verb}: jobs of ${name}`} close={close}>
      <ActionForm
        verb={action.verb}
        command={commandOf(bulk, append)}
        run={() => changeAll(bulk, append, setProgress).then(onDone)}
        isReady={found !== undefined}
        {...(action.name === 'remove' && { confirm: name })}
      >
        <p>
          <b>
            {found === undefined ? 'Counting…' : `This takes ${jobs}${filter ? ', all that match' : ''}.`}
          </b>{' '}
          {action.effect}
        </p>
        <Problem error={counting.error} />
        {action.name === 'retry' && phases.includes('dead') && !queue.isBullmq && (
          <Choice
            label="If retention has deleted the original of a job"
            value={append ? 'append' : 'keep'}
            set={chosen => setAppend(chosen === 'append')}
            choices={{ keep: 'It stays dead', append: 'Send its dead letter as a new job' }}
          />
        )}
        <p role="status">{progress}</p>
      </ActionForm>
    </Dialog>
  )
}

function commandOf(bulk: Bulk, append: boolean): string {
  const { queue, action, phases, filter: { search, where, jobName, key, reason } = {} } = bulk
  const flags = { '--search': search, '--where': where, '--name': jobName, '--key': key, '--reason': reason }
  if (isPurge(bulk)) return dmq('queue purge', [queue], { '--state': phases[0], '--yes': true })
  if (append) return dmq('queue redrive', [queue], { ...flags, '--append': true })
  const state = STATE_FILTERS.find(one => PHASES_OF[one].toSorted().join() === phases.toSorted().join())
  return dmq(`job ${action.name}`, [queue], {
    '--state': state ?? phases[0],
    ...flags,
    '--yes': action.name === 'remove',
  })
}
