import { commandLine, filledIn } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import type { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { GroupView, ResetAnswer, ResetBody } from '../../../../shared/protocol/rest/group-schemas.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { apiErrorOf, asTyped, ofGroup, send } from '../../api/client.ts'
import { Cut, Problem } from '../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog } from '../../parts/dialog.tsx'
import { Choice, Field, numberIn, TimeField, timeAgo, useFields } from '../../parts/fields.tsx'
import { Table } from '../../parts/table.tsx'
import { count, some } from '../../text/numbers.ts'

const KINDS = {
  earliest: 'the oldest record',
  latest: 'the end',
  time: 'a time',
  offset: 'an offset',
  shift: 'records back or on',
}
const ROWS_MAX = 500

type Move = ResetAnswer['offsets'][number]
type Preview = {
  readonly asked: string
  readonly moves: readonly Move[]
  readonly error: RequestFailed | null
}

/** Shows the old and the new offsets, and sets exactly those. */
export function ResetOffsets({
  group: { groupId, members, offsets },
  close,
}: Closable & { readonly group: GroupView }): VNode {
  const [fields, bind] = useFields({
    kind: 'earliest',
    topic: '',
    time: timeAgo(600_000),
    offset: '0',
    shift: '-10',
  })
  const { kind, topic, time, offset, shift } = fields
  const place =
    kind === 'shift'
      ? { shift: numberIn(shift) }
      : { to: kind === 'time' ? time : kind === 'offset' ? numberIn(offset) : kind }
  const fault = faultIn(fields)
  const dryRun = asTyped<ResetBody>({ ...place, ...(topic === '' ? {} : { topics: [topic] }), dryRun: true })
  const asked = JSON.stringify(dryRun)
  // Groups need no controller, so this goes to no other node.
  const reset = (body: ResetBody): Promise<ResetAnswer> =>
    send(requestOf(routes.resetGroup, { ...ofGroup(groupId), body }))

  const [last, setLast] = useState<Preview | null>(null)
  useEffect(() => {
    if (fault !== null) return
    let isCurrent = true
    void reset(dryRun)
      .then(answer => ({ moves: answer.offsets, error: null }))
      .catch(error => ({ moves: [], error: apiErrorOf(error) }))
      .then(found => isCurrent && setLast({ asked, ...found }))
    return () => {
      isCurrent = false
    }
  }, [asked, members.length])
  const moves = last?.asked === asked ? last.moves : []

  const run = () =>
    reset({
      offsets: moves.map(({ before: _, after, ...where }) => ({ ...where, offset: after })),
    }).then(close)
  const command = commandLine(
    'group reset-offsets',
    [groupId],
    filledIn({
      '--to': place.to,
      '--shift': place.shift,
      '--topic': topic,
      '--yes': true,
    }),
  )
  const sum = (sign: number): number =>
    moves.reduce((all, { before, after }) => all + Math.max(0, sign * (after - (before ?? after))), 0)
  const firsts = moves.filter(({ before }) => before === null).length
  const topics = {
    '': 'all that it has read',
    ...Object.fromEntries(offsets.map(one => [one.topic, one.topic])),
  }
  return (
    <Dialog title={`Reset the offsets of ${groupId}`} close={close} isWide>
      <ActionForm verb="Reset" command={command} isReady={moves.length > 0 && members.length === 0} run={run}>
        {members.length > 0 && (
          <p class="notice">
            Stop its members first, or they would go on as before:{' '}
            {printable(
              members
                .slice(0, 10)
                .map(({ clientId, host }) => `${clientId} at ${host}`)
                .join(', '),
            )}
          </p>
        )}
        <div class="row">
          <Choice label="Topics" choices={topics} {...bind('topic')} />
          <Choice label="Reset to" choices={KINDS} {...bind('kind')} />
          {kind === 'time' && <TimeField {...bind('time')} />}
          {kind === 'offset' && <Field label="Offset" kind="number" {...bind('offset')} />}
          {kind === 'shift' && <Field label="Records; negative: back" {...bind('shift')} />}
        </div>
        {fault !== null ? <p class="problem">{fault}</p> : <Problem error={last?.error ?? null} />}
        {moves.length > 0 && (
          <>
            <p>
              {some(sum(-1), 'offset')} will be read again, and {count(sum(1))} skipped.
              {firsts > 0 && ` ${some(firsts, 'partition')} without a commit will get one.`}
            </p>
            <Table
              label="Preview"
              rows={moves.slice(0, ROWS_MAX)}
              keyOf={move => `${move.topic}-${move.partition}`}
              columns={[
                { title: 'Partition', cell: move => `${move.topic}-${move.partition}` },
                {
                  title: 'Old',
                  is: 'number',
                  cell: ({ before }) => (before === null ? 'none' : count(before)),
                },
                { title: 'New', is: 'number', cell: ({ after }) => <b>{count(after)}</b> },
              ]}
            />
            <Cut shown={ROWS_MAX} of={moves.length}>
              All of them are reset.
            </Cut>
          </>
        )}
      </ActionForm>
    </Dialog>
  )
}

function faultIn({
  kind,
  time,
  offset,
  shift,
}: Readonly<Record<'kind' | 'time' | 'offset' | 'shift', string>>): string | null {
  if (kind === 'time') return time === '' ? 'The time is not complete.' : null
  if (kind !== 'offset' && kind !== 'shift') return null
  const number = numberIn(kind === 'offset' ? offset : shift)
  if (typeof number === 'string') return 'A whole number is expected.'
  return kind === 'offset' && number < 0
    ? 'An offset is 0 or more. To go back, choose "records back or on".'
    : null
}
