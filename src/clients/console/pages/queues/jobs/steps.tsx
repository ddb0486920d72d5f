// The stored steps of a job, and the signal that it waits for.

import { commandLine } from 'dmq-wire/base/command-line'
import { isJson } from 'dmq-wire/base/json-text'
import { printable } from 'dmq-wire/base/printable'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { nameOfStatus } from 'dmq-wire/rest/found-job'
import { requestOf } from 'dmq-wire/rest/request'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import type { VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import * as routes from '../../../../../shared/protocol/rest/routes.ts'
import { stepOutcomeText } from '../../../../../shared/protocol/rest/texts/step-text.ts'
import { write } from '../../../api/client.ts'
import { useRead } from '../../../api/use-read.ts'
import { Problem, Time } from '../../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog } from '../../../parts/dialog.tsx'
import { Field, useFields } from '../../../parts/fields.tsx'
import { Table } from '../../../parts/table.tsx'
import { lineOf } from '../../../text/content.ts'

type Props = { readonly queue: string; readonly status: JobStatus }

export function Steps({ queue: groupId, status }: Props): VNode {
  const request = requestOf(routes.readTrackedJobs, {
    params: { groupId },
    body: { steps: nameOfStatus(status) },
  })
  // A job that begins again may have as many steps as before.
  const { data, error } = useRead(request, 'never', status.stepCount! + status.starts)
  return (
    <>
      <h2>Steps</h2>
      <Problem error={error} />
      {data !== null && data.steps === undefined && <p class="faint">You may not read its steps.</p>}
      {data?.steps !== undefined && (
        <Table
          label="Steps"
          rows={data.steps}
          keyOf={step => `${data.steps!.indexOf(step)}`}
          columns={[
            { title: 'Step', cell: ({ name }) => printable(name) },
            { title: 'Outcome', cell: stepOutcomeText },
            { title: 'At', cell: ({ at }) => <Time at={at} /> },
            { title: 'Result', cell: ({ result }) => result !== null && <code>{lineOf(result)}</code> },
          ]}
        />
      )}
    </>
  )
}

export function SendSignal({
  queue: groupId,
  status,
  close,
  onDone,
}: Props & Closable & { readonly onDone: () => void }): VNode {
  const [{ name, value }, bind] = useFields({ name: status.wait?.signal ?? '', value: 'null' })
  // A second click after a lost response sends no second signal.
  const client = useMemo(
    () => ({ id: crypto.getRandomValues(new Uint32Array(4)).join('-'), request: 0 }),
    [name, value],
  )
  const job = nameOfStatus(status)
  const run = async (): Promise<void> => {
    const body = { changes: [{ signal: { ...job, name, value } }], client }
    const { error } = (await write(routes.relayedChangeTrackedJobs, { params: { groupId }, body }))
      .results[0]!
    if (error !== undefined) throw new RequestFailed(error.code, error.message)
    onDone()
    close()
  }
  const flags = { ...('runId' in job && { '--run': job.runId }), '--name': name, '--value': value }
  return (
    <Dialog title={`Send a signal to job ${status.givenId ?? status.id}`} close={close}>
      <ActionForm
        verb="Send"
        command={commandLine('job signal', 'id' in job ? [groupId, job.id] : [groupId], flags)}
        isReady={name !== '' && isJson(value)}
        run={run}
      >
        <Field label="Name" {...bind('name')} />
        <Field label="Value" kind="lines" rows={4} {...bind('value')} />
        <p role="status">
          {isJson(value)
            ? 'The job gets it now if it waits for it, and else when it does.'
            : 'The value is not JSON.'}
        </p>
      </ActionForm>
    </Dialog>
  )
}
