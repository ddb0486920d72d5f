// What only a job with a status allows: other data, and another run after its success.

import { isJson } from 'dmq-wire/base/json-text'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { Change } from 'dmq-wire/rest/job-change-schemas'
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { indented } from '../../../../../shared/base/indented-json.ts'
import * as routes from '../../../../../shared/protocol/rest/routes.ts'
import { write } from '../../../api/client.ts'
import { ActionForm, type Closable, Dialog } from '../../../parts/dialog.tsx'
import { Field } from '../../../parts/fields.tsx'

type Props = Closable & {
  readonly queue: string
  readonly id: string
  readonly runId: string | undefined
  readonly onDone: () => void
}

export function EditData({ data, ...props }: Props & { readonly data: string }): VNode {
  const [first] = useState(indented(data) ?? data)
  const [value, set] = useState(first)
  // A worker that expects JSON would fail the job for a typing error.
  const isBroken = isJson(data) && !isJson(value)
  return (
    <Dialog title={`Edit the data of job ${props.id}`} close={props.close} isWide>
      <ActionForm
        verb="Save"
        isReady={value !== first && !isBroken}
        run={() =>
          change(props, { update: { ...nameOf(props), value: isJson(data) ? compacted(value) : value } })
        }
      >
        <Field label="Data" kind="lines" rows={16} value={value} set={set} />
        <p role="status">
          {isBroken ? 'This is not JSON.' : 'Its next attempt gets this data. Its state stays.'}
        </p>
      </ActionForm>
    </Dialog>
  )
}

export function RunAgain(props: Props): VNode {
  return (
    <Dialog title={`Run job ${props.id} again`} close={props.close}>
      <ActionForm
        verb="Run again"
        run={() => change(props, { move: { ...nameOf(props), from: ['completed'], resets: ['attempts'] } })}
      >
        <p>
          It has completed. It becomes available again with all its attempts, and its result and steps are
          deleted.
        </p>
      </ActionForm>
    </Dialog>
  )
}

function nameOf({ id, runId }: Props): { readonly id: string; readonly runId?: string } {
  return { id, ...(runId !== undefined && { runId }) }
}

/** Drops the white space between the tokens. A parse would change the digits of large numbers. */
function compacted(json: string): string {
  return json.replace(/("(?:[^"\\]|\\.)*")|\s+/g, '$1')
}

async function change({ queue: groupId, close, onDone }: Props, one: Change): Promise<void> {
  const { results } = await write(routes.relayedChangeTrackedJobs, {
    params: { groupId },
    body: { changes: [one] },
  })
  const { error } = results[0]!
  if (error !== undefined) throw new RequestFailed(error.code, error.message)
  close()
  onDone()
}
