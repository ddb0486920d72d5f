import { commandLine } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import { PHASES_OF } from 'dmq-wire/rest/job-phases'
import type { KeyView } from 'dmq-wire/rest/key-schemas'
import type { QueueView } from 'dmq-wire/rest/queue-view-schemas'
import { keySettingsText, keyStopText } from 'dmq-wire/rest/texts/key-text'
import type { ComponentChildren, VNode } from 'preact'
import { useState } from 'preact/hooks'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { ofGroup, queueRequest, write } from '../../api/client.ts'
import { useRead } from '../../api/use-read.ts'
import { Facts, Problem, Time, Title } from '../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog, Opener } from '../../parts/dialog.tsx'
import { href } from '../../state/route.ts'
import { count, span } from '../../text/numbers.ts'
import { ACTIONS, type Rights } from './jobs/actions.ts'
import { ChangeAll } from './jobs/change-all.tsx'
import { Jobs } from './jobs/jobs.tsx'
import { ChangeKey, KeyState, type OfKey } from './keys.tsx'

type Props = { readonly queue: QueueView; readonly name: string; readonly rights: Rights }

/** One key of a queue, with its jobs. */
export function KeyPage({ queue, name, rights }: Props): VNode {
  const [changes, setChanges] = useState(0)
  const [outcome, setOutcome] = useState('')
  const { data, error } = useRead(queueRequest(routes.listKeys, queue.name, { key: name }), 'pulse', changes)
  const view = data?.keys[0]
  const after =
    (close: () => void) =>
    (text = ''): void => {
      close()
      setOutcome(text)
      setChanges(changes + 1)
    }
  const purge = {
    queue: queue.name,
    action: ACTIONS.find(one => one.name === 'remove')!,
    phases: PHASES_OF.unfinished,
    filter: { key: name },
  }
  const above = (
    <>
      <a href={href(['queues', queue.name])}>{printable(queue.displayName ?? queue.name)}</a> /{' '}
      <a href={href(['queues', queue.name, 'keys'])}>Keys</a>
    </>
  )
  return (
    <>
      <Title name={name} above={above}>
        {view && rights.onSchedule && (
          <>
            <Opener label={isStopped(view) ? 'Resume' : 'Pause'}>
              {close => <PauseKey queue={queue.name} view={view} close={() => after(close)()} />}
            </Opener>
            <Opener label="Settings">
              {close => <ChangeKey queue={queue.name} view={view} close={() => after(close)()} />}
            </Opener>
            {rights.onQueue && (
              <Opener label="Purge">
                {close => <ChangeAll queue={queue} bulk={purge} close={close} onDone={after(close)} />}
              </Opener>
            )}
          </>
        )}
      </Title>
      <Problem error={error} />
      {view && <Facts of={factsOf(queue.name, view)} />}
      {view?.limitedBy === 'dead' && (
        <p class="notice">Its later jobs wait until the dead one is retried or removed.</p>
      )}
      {outcome !== '' && (
        <p role="status" class="notice">
          {outcome}
        </p>
      )}
      {(view || error) && <Jobs key={changes} queue={queue} rights={rights} {...(view && { ofKey: view })} />}
    </>
  )
}

function factsOf(queue: string, view: KeyView): Record<string, ComponentChildren> {
  const { lastFailure, oldestMs, settings } = view
  return {
    State: keyStopText(view) === null ? 'active' : <KeyState queue={queue} view={view} />,
    ...(view.unread && { 'Unread events': `up to ${count(view.unread)}` }),
    ...(oldestMs > 0 && { 'Next job has waited': span(oldestMs) }),
    Settings: keySettingsText(settings) || "the queue's",
    ...(lastFailure && {
      'Last failure': (
        <>
          {printable(lastFailure.reason)}{' '}
          <span class="faint">
            <Time at={lastFailure.at} ago />
          </span>
        </>
      ),
    }),
  }
}

function isStopped({ limitedBy }: KeyView): boolean {
  return limitedBy === 'paused' || limitedBy === 'hold'
}

function PauseKey({ queue, view, close }: OfKey & Closable): VNode {
  // The dialog keeps its meaning if somebody else does the same meanwhile.
  const [isPaused] = useState(!isStopped(view))
  const key = view.key as string
  const verb = isPaused ? 'Pause' : 'Resume'
  return (
    <Dialog title={`${verb} the key ${printable(key)}`} close={close}>
      <ActionForm
        verb={verb}
        command={commandLine('queue set-key', [queue], { '--key': key, [`--${verb.toLowerCase()}`]: true })}
        run={() => write(routes.setKey, { ...ofGroup(queue), body: { key, isPaused } }).then(close)}
      >
        <p>
          {isPaused
            ? 'None of its jobs begins. Running ones finish, and sends are still accepted.'
            : 'Its jobs begin again.'}
        </p>
      </ActionForm>
    </Dialog>
  )
}
