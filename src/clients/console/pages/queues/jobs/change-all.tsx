import { commandLine } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import { type ChangeSums, flowSentences, unreadSentence } from 'dmq-wire/rest/client/change-all'
import type { QueueView } from 'dmq-wire/rest/queue-view-schemas'
import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { Facts, Problem, sentence } from '../../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog, useWork } from '../../../parts/dialog.tsx'
import { some } from '../../../text/numbers.ts'
import { type Bulk, changeMatches, countMatches, isPurge, stateOf } from './all-matches.ts'

type Props = Closable & {
  readonly queue: QueueView
  readonly bulk: Bulk
  readonly onDone: (outcome: string) => void
}

/** Counts the jobs that match, and asks before it changes them. */
export function ChangeAll({ queue, bulk, close, onDone }: Props): VNode {
  const { action, phases, filter } = bulk
  const [found, setFound] = useState<ChangeSums>()
  const [progress, setProgress] = useState('')
  const counting = useWork()
  useEffect(() => {
    const left = new AbortController()
    counting.start(() => countMatches(bulk, left.signal).then(setFound))
    return () => left.abort()
  }, [])
  const name = queue.displayName ?? queue.name
  const states = isPurge(bulk) && phases[0] === 'available' ? ['available', 'blocked'] : phases
  const jobs = some(found?.changed, states.length > 2 ? 'job' : `${states.join(' or ')} job`)
  return (
    <Dialog title={`${action.verb}: jobs of ${name}`} close={close}>
      <ActionForm
        verb={action.verb}
        command={commandOf(bulk)}
        run={() => changeMatches(bulk, found!, setProgress).then(onDone)}
        isReady={found !== undefined}
        {...(action.name === 'remove' && { confirm: name })}
      >
        <p>
          <b>
            {found === undefined ? 'Counting…' : `This takes ${jobs}${filter ? ', all that match' : ''}.`}
          </b>{' '}
          {action.effect} Jobs that come to match later are left.
        </p>
        {filter && <Facts of={matchFacts(bulk)} />}
        {[
          ...flowSentences(found?.flows, printable),
          ...(found?.unread ? [unreadSentence(found.unread)] : []),
        ].map(text => (
          <p key={text}>{sentence(text)}</p>
        ))}
        <Problem error={counting.error} />
        <p role="status">{progress}</p>
      </ActionForm>
    </Dialog>
  )
}

/** The page behind the dialog may count other jobs: that of a key has the finished ones too. */
function matchFacts(bulk: Bulk): Record<string, string> {
  const { key, jobName, search, where, reasonGroup } = bulk.filter ?? {}
  const state = stateOf(bulk)
  const facts = {
    State: state === 'all' ? 'all, also completed and dead' : state,
    Key: key,
    Name: jobName,
    Search: search,
    Where: where,
    Reason: reasonGroup,
  }
  return Object.fromEntries(
    Object.entries(facts).flatMap(([name, text]) => (text === undefined ? [] : [[name, printable(text)]])),
  )
}

function commandOf(bulk: Bulk): string {
  const { queue, action, phases, filter: { search, where, jobName, key, reasonGroup } = {} } = bulk
  const flags = {
    '--search': search,
    '--where': where,
    '--name': jobName,
    '--key': key,
    '--reason-group': reasonGroup,
  }
  if (isPurge(bulk)) return commandLine('queue purge', [queue], { '--state': phases[0], '--yes': true })
  return commandLine(`job ${action.name}`, [queue], {
    '--state': stateOf(bulk),
    ...flags,
    '--yes': action.name === 'remove',
  })
}
