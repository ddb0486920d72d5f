import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { printable } from '../../../../shared/base/printable.ts'
import type { KeyView, SetKeyBody } from '../../../../shared/protocol/rest/key-schemas.ts'
import { keySettingsText, keyStopText } from '../../../../shared/protocol/rest/key-text.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { ofGroup, typedRequest, write } from '../../api/client.ts'
import { useRead } from '../../api/use-read.ts'
import { Empty, Problem } from '../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog, Opener } from '../../parts/dialog.tsx'
import { Choice, Field, numberIn, useFields } from '../../parts/fields.tsx'
import { Table } from '../../parts/table.tsx'
import { href, hrefWith, useQuery } from '../../state/route.ts'
import { dmq } from '../../text/commands.ts'
import { lineOf } from '../../text/content.ts'
import { count, span } from '../../text/numbers.ts'

const ORDERS = {
  largest: 'Largest backlogs',
  oldest: 'Oldest backlogs',
  settings: 'Paused, held or with settings',
}
const LISTED = 50

export function Keys({ queue, mayChange }: { readonly queue: string; readonly mayChange: boolean }): VNode {
  const asked = useQuery().order
  const by = asked === 'oldest' || asked === 'settings' ? asked : 'largest'
  const { params, query } = ofGroup(queue)
  const { data, error } = useRead(
    typedRequest(routes.listKeys, { params, query: { ...query, by, limit: LISTED } }),
    'pulse',
  )
  const rows =
    data?.keys.map((view, i) => ({
      ...view,
      name: typeof view.key === 'string' ? `=${view.key}` : `${i}`,
    })) ?? []
  const actionsOf = (view: KeyView): VNode | false =>
    typeof view.key === 'string' && (
      <Opener label="Change" name={view.key}>
        {close => <ChangeKey queue={queue} view={view} close={close} />}
      </Opener>
    )
  return (
    <>
      <nav class="states" aria-label="Order of keys">
        {Object.entries(ORDERS).map(([order, text]) => (
          <a key={order} href={hrefWith({ order })} aria-current={order === by ? 'true' : undefined}>
            {text}
          </a>
        ))}
      </nav>
      <Problem error={error} />
      {data?.total === 0 && (
        <Empty>
          <p>{by === 'settings' ? 'No key is paused or held, or has its own settings.' : 'No job waits.'}</p>
        </Empty>
      )}
      {rows.length > 0 && (
        <Table
          label="Keys"
          rows={rows}
          keyOf={({ name }) => name}
          columns={[
            { title: 'Key', is: 'long', cell: view => <KeyLink queue={queue} view={view} /> },
            { title: 'Available', is: 'number', cell: one => count(one.available) },
            { title: 'Running', is: 'number', cell: one => count(one.running) },
            { title: 'Retrying', is: 'number wide', cell: one => count(one.retrying) },
            { title: 'Blocked', is: 'number', cell: one => count(one.blocked) },
            { title: 'Oldest', is: 'number wide', cell: one => span(one.oldestMs) },
            { title: 'State', cell: one => keyStopText(one) },
            { title: 'Settings', is: 'wide', cell: one => keySettingsText(one.settings) },
            ...(mayChange ? [{ title: 'Actions', cell: actionsOf }] : []),
          ]}
        />
      )}
      {data && data.total > rows.length && (
        <p class="faint">{`The first ${LISTED} of ${count(data.total)} keys.`}</p>
      )}
    </>
  )
}

type OfKey = { readonly queue: string; readonly view: KeyView }

function KeyLink({ queue, view: { key, isShown } }: OfKey): VNode {
  if (typeof key === 'string') return <a href={href(['queues', queue], { key })}>{printable(key)}</a>
  return <span class="faint">{key === null ? (isShown ? 'no key' : 'not shown') : lineOf(key)}</span>
}

function ChangeKey({ queue, view, close }: OfKey & Closable): VNode {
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
  const { state, ...limits } = values
  // To empty a field takes the setting away, so all of them are sent anew.
  const resets =
    Object.entries(limits).some(([name, text]) => text !== before[name as keyof typeof limits]) || undefined
  const numberOf = (text: string): number | undefined =>
    resets && text.trim() !== '' ? (numberIn(text) as number) : undefined
  const givenRate = resets && limits.rate.trim() !== '' ? limits.rate.trim().replace(/^0$/, '') : undefined
  const body = {
    key,
    isPaused: state === before.state ? undefined : state === 'pause',
    weight: numberOf(limits.weight),
    maxRunning: numberOf(limits.maxRunning),
    rate: givenRate,
    maxJobs: numberOf(limits.maxJobs),
    resets,
  }
  const command = dmq('queue set-key', [queue], {
    '--key': key,
    [`--${state}`]: state !== before.state,
    '--reset': resets,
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
        command={givenRate === '' ? `${command} --rate ''` : command}
        isReady={resets === true || state !== before.state}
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
