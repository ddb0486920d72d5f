import { commandLine } from 'dmq-wire/base/command-line'
import type { LimitsBody } from 'dmq-wire/rest/queue-setting-schemas'
import type { QueueView } from 'dmq-wire/rest/queue-view-schemas'
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { ofGroup, write } from '../../api/client.ts'
import { ActionForm, type Closable, Dialog } from '../../parts/dialog.tsx'
import { Choice, changesOf, Field, numberIn, useFields } from '../../parts/fields.tsx'
import { count } from '../../text/numbers.ts'

type Settings = NonNullable<QueueView['settings']>

export function limitFacts(settings: Settings | null): Record<string, string> {
  if (settings === null) return {}
  const { rate, maxRunning, maxRunningPerKey, ratePerKey, maxJobsPerKey, fair, order, areLimitsPinned } =
    settings
  return {
    ...(rate != null && { Rate: rate }),
    ...(maxRunning != null && { 'Max running': count(maxRunning) }),
    ...(maxRunningPerKey != null && order !== 'key' && { 'Max running per key': count(maxRunningPerKey) }),
    ...(ratePerKey != null && { 'Rate per key': ratePerKey }),
    ...(maxJobsPerKey != null && { 'Max jobs per key': count(maxJobsPerKey) }),
    ...(fair && { Fair: 'by key' }),
    ...(areLimitsPinned && { Limits: 'pinned' }),
  }
}

/** Sends only what was changed in it, so it undoes nothing that somebody else has changed meanwhile. */
export function Limits({
  queue: { name, displayName = name },
  settings,
  close,
}: Closable & { readonly queue: QueueView; readonly settings: Settings }): VNode {
  const [before] = useState({
    rate: settings.rate ?? '',
    burst: `${settings.burst ?? ''}`,
    maxRunning: `${settings.maxRunning ?? ''}`,
    maxRunningPerKey: settings.order === 'key' ? '' : `${settings.maxRunningPerKey ?? ''}`,
    ratePerKey: settings.ratePerKey ?? '',
    maxJobsPerKey: `${settings.maxJobsPerKey ?? ''}`,
    lasts: settings.areLimitsPinned ? 'pin' : 'unpin',
  })
  const [values, bind] = useFields(before)
  const changes = changesOf(before, values)
  const changed = (field: keyof typeof before): string | undefined => changes[field]
  const numberOf = (field: keyof typeof before): number | undefined =>
    changed(field) === undefined ? undefined : (numberIn(changed(field) || '0') as number)
  const body: Record<keyof LimitsBody, unknown> = {
    rate: changed('rate'),
    burst: numberOf('burst'),
    maxRunning: numberOf('maxRunning'),
    maxRunningPerKey: numberOf('maxRunningPerKey'),
    ratePerKey: changed('ratePerKey'),
    maxJobsPerKey: numberOf('maxJobsPerKey'),
    isPinned: changed('lasts') && values.lasts === 'pin',
  }
  const command = commandLine('queue limit', [name], {
    '--rate': changed('rate'),
    '--burst': numberOf('burst'),
    '--max-running': numberOf('maxRunning'),
    '--max-running-per-key': numberOf('maxRunningPerKey'),
    '--rate-per-key': changed('ratePerKey'),
    '--max-jobs-per-key': numberOf('maxJobsPerKey'),
    [`--${values.lasts}`]: changed('lasts') !== undefined,
  })
  return (
    <Dialog title={`Limits of ${displayName}`} close={close}>
      <ActionForm
        verb="Save"
        command={command}
        isReady={Object.values(body).some(value => value !== undefined)}
        run={() => write(routes.limitQueue, { ...ofGroup(name), body: body as LimitsBody }).then(close)}
      >
        <Field label="Rate" hint="no limit; or such as 100/1m" {...bind('rate')} />
        <Field label="Burst" hint="the jobs of 100 ms" kind="number" {...bind('burst')} />
        <Field label="Max running" hint="no limit" kind="number" {...bind('maxRunning')} />
        {settings.order !== 'key' && (
          <Field label="Max running per key" hint="no limit" kind="number" {...bind('maxRunningPerKey')} />
        )}
        <Field label="Rate per key" hint="no limit; or such as 10/s" {...bind('ratePerKey')} />
        <Field label="Max jobs per key" hint="no limit" kind="number" {...bind('maxJobsPerKey')} />
        <Choice
          label="When an application starts with other limits"
          choices={{ unpin: 'It sets its own', pin: 'These stay (pinned)' }}
          {...bind('lasts')}
        />
      </ActionForm>
    </Dialog>
  )
}
