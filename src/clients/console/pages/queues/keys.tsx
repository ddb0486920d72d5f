import { commandLine } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import type { KeyView, SetKeyBody } from 'dmq-wire/rest/key-schemas'
import {
  KEY_SETTING_FLAGS,
  KEY_SETTINGS,
  keySettingsText,
  keyStopText,
  NO_KEYS,
} from 'dmq-wire/rest/texts/key-text'
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { ofGroup, queueRequest, write } from '../../api/client.ts'
import { useRead } from '../../api/use-read.ts'
import { Cut, Empty, Problem } from '../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog, Opener } from '../../parts/dialog.tsx'
import { Choice, changesOf, Field, numberIn, useFields } from '../../parts/fields.tsx'
import { Table } from '../../parts/table.tsx'
import { go, href, hrefWith, useQuery } from '../../state/route.ts'
import { lineOf } from '../../text/content.ts'
import { count, span } from '../../text/numbers.ts'
import { keyHref } from './jobs/job-address.ts'

const ORDERS = {
  largest: 'Largest backlogs',
  oldest: 'Oldest backlogs',
  failures: 'Most failures',
  dead: 'Held by a dead job',
  full: 'Full',
  settings: 'Paused, held or with settings',
}
const LISTED = 50

type Order = keyof typeof ORDERS
type Props = { readonly queue: string; readonly mayChange: boolean }

export function Keys({ queue, mayChange }: Props): VNode {
  const { order: asked = '', contains: search } = useQuery()
  const by = Object.hasOwn(ORDERS, asked) ? (asked as Order) : 'largest'
  return (
    <>
      <nav class="states" aria-label="Order of keys">
        {Object.entries(ORDERS).map(([order, text]) => (
          <a key={order} href={hrefWith({ order })} aria-current={order === by ? 'true' : undefined}>
            {text}
          </a>
        ))}
      </nav>
      <FindKey key={search} queue={queue} search={search} />
      {/* A new list, or the rows of the last order would stand under this one until its answer comes. */}
      <KeyList key={`${by} ${search ?? ''}`} queue={queue} mayChange={mayChange} by={by} search={search} />
    </>
  )
}

function KeyList({
  queue,
  mayChange,
  by,
  search,
}: Props & { readonly by: Order; readonly search: string | undefined }): VNode {
  const { data, error } = useRead(
    queueRequest(routes.listKeys, queue, { by, search, limit: LISTED }),
    'pulse',
  )
  const rows =
    data?.keys.map((view, i) => ({
      ...view,
      name: typeof view.key === 'string' ? `=${view.key}` : `${i}`,
    })) ?? []
  // A phone has space for the columns of one question.
  const [ofBacklog, ofFailures] = by === 'failures' || by === 'dead' ? ['wide', ''] : ['', 'wide']
  const actionsOf = (view: KeyView): VNode | false =>
    typeof view.key === 'string' && (
      <Opener label="Change" name={view.key}>
        {close => <ChangeKey queue={queue} view={view} close={close} />}
      </Opener>
    )
  return (
    <>
      <Problem error={error} />
      {data === null && error === null && <p class="faint">Searching…</p>}
      {data?.unsearched && <p class="notice">{`Searching ${count(data.unsearched)} more keys…`}</p>}
      {data?.total === 0 && (
        <Empty>
          <p>{search ? 'No key of this list has that in its name.' : `N${NO_KEYS[by].slice(1)}.`}</p>
        </Empty>
      )}
      {rows.length > 0 && (
        <Table
          label="Keys"
          rows={rows}
          keyOf={({ name }) => name}
          columns={[
            { title: 'Key', is: 'key', cell: view => <KeyLink queue={queue} view={view} /> },
            ...(rows.some(one => one.scheduled > 0)
              ? [{ title: 'Scheduled', is: 'number wide', cell: (one: KeyView) => count(one.scheduled) }]
              : []),
            { title: 'Available', is: `number ${ofBacklog}`, cell: one => count(one.available) },
            { title: 'Running', is: `number ${ofBacklog}`, cell: one => count(one.running) },
            { title: 'Retrying', is: `number ${ofFailures}`, cell: one => count(one.retrying) },
            { title: 'Blocked', is: `number ${ofBacklog}`, cell: one => count(one.blocked) },
            ...(rows.some(one => one.unread !== undefined)
              ? [{ title: 'Unread', is: 'number', cell: (one: KeyView) => count(one.unread ?? 0) }]
              : []),
            { title: 'Dead', is: `number ${ofFailures}`, cell: one => count(one.dead) },
            { title: 'Oldest', is: 'number wide', cell: one => span(one.oldestMs) },
            { title: 'State', is: 'wrap', cell: one => <KeyState queue={queue} view={one} /> },
            { title: 'Settings', is: 'wide', cell: one => keySettingsText(one.settings) },
            {
              title: 'Last failure',
              is: 'wrap reason wide',
              cell: one => <div>{printable(one.lastFailure?.reason ?? '')}</div>,
            },
            ...(mayChange ? [{ title: 'Actions', cell: actionsOf }] : []),
          ]}
        />
      )}
      <Cut shown={rows.length} of={data?.total ?? 0} />
    </>
  )
}

function FindKey({ queue, search }: { readonly queue: string; readonly search: string | undefined }): VNode {
  const [text, setText] = useState(search ?? '')
  const submit = (event: Event): void => {
    event.preventDefault()
    go(hrefWith({ contains: text.trim() }))
  }
  return (
    <form class="tools job-search" onSubmit={submit}>
      <input
        type="search"
        aria-label="Name of a key"
        placeholder="A key, or a part of it"
        value={text}
        onInput={event => setText(event.currentTarget.value)}
      />
      <button type="submit">Search</button>
      <button type="button" disabled={text.trim() === ''} onClick={() => go(keyHref(queue, text.trim()))}>
        Open this key
      </button>
    </form>
  )
}

export type OfKey = { readonly queue: string; readonly view: KeyView }

export function KeyState({ queue, view }: OfKey): VNode {
  const { heldBy } = view
  return (
    <>
      {keyStopText(view)}
      {heldBy && ': '}
      {heldBy && (
        <a href={href(['queues', queue], { job: heldBy.runId, by: 'run' })}>{printable(heldBy.id)}</a>
      )}
    </>
  )
}

function KeyLink({ queue, view: { key, isShown } }: OfKey): VNode {
  if (typeof key === 'string') return <a href={keyHref(queue, key)}>{printable(key) || '""'}</a>
  return <span class="faint">{key === null ? (isShown ? 'no key' : 'not shown') : lineOf(key)}</span>
}

export function ChangeKey({ queue, view, close }: OfKey & Closable): VNode {
  const key = view.key as string
  const { weight, maxRunning, rate, maxJobs } = view.settings
  const [before] = useState({
    state: view.limitedBy === 'paused' ? 'pause' : view.limitedBy === 'hold' ? 'hold' : 'resume',
    weight: `${weight ?? ''}`,
    maxRunning: `${maxRunning ?? ''}`,
    rate: rate === '' ? '0' : (rate ?? ''),
    maxJobs: `${maxJobs ?? ''}`,
  })
  const [values, bind] = useFields(before)
  const { state, ...limits } = changesOf(before, values)
  // To empty a field takes the setting away.
  const resets = KEY_SETTINGS.filter(name => limits[name] === '')
  const numberOf = (text = ''): number | undefined => (text === '' ? undefined : (numberIn(text) as number))
  const givenRate = limits.rate ? limits.rate.replace(/^0$/, '') : undefined
  const body = {
    key,
    isPaused: state && state === 'pause',
    weight: numberOf(limits.weight),
    maxRunning: numberOf(limits.maxRunning),
    rate: givenRate,
    maxJobs: numberOf(limits.maxJobs),
    resets: resets.length > 0 ? resets : undefined,
  }
  const command = commandLine('queue set-key', [queue], {
    '--key': key,
    ...(state && { [`--${state}`]: true }),
    '--unset': resets.map(name => KEY_SETTING_FLAGS[name]),
    '--weight': body.weight,
    '--max-running': body.maxRunning,
    '--rate': givenRate,
    '--max-jobs': body.maxJobs,
  })
  const hint = "the queue's; 0: no limit"
  return (
    <Dialog title={`Key ${printable(key)}`} close={close}>
      <ActionForm
        verb="Save"
        command={command}
        isReady={state !== undefined || Object.keys(limits).length > 0}
        run={() => write(routes.setKey, { ...ofGroup(queue), body: body as SetKeyBody }).then(close)}
      >
        <Choice
          label="Its jobs"
          choices={{
            resume: 'May begin',
            ...(before.state === 'hold' && { hold: 'Are held by a handler' }),
            pause: 'Are paused',
          }}
          {...bind('state')}
        />
        <Field label="Weight" hint="1" kind="number" {...bind('weight')} />
        <Field label="Max running" hint={hint} kind="number" {...bind('maxRunning')} />
        <Field label="Rate" hint={`${hint}; or such as 10/s`} {...bind('rate')} />
        <Field label="Max jobs" hint={hint} kind="number" {...bind('maxJobs')} />
      </ActionForm>
    </Dialog>
  )
}
