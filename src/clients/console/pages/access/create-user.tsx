import { commandLine, filledIn } from 'dmq-wire/base/command-line'
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { topicsOfQueues } from '../../../../shared/protocol/rest/client/topics-of-queues.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import type { UserView } from '../../../../shared/protocol/rest/security-schemas.ts'
import { applicationAcls } from '../../../../shared/security/application-acls.ts'
import { apiErrorOf, read, write } from '../../api/client.ts'
import { ActionForm, type Closable, Dialog } from '../../parts/dialog.tsx'
import { Choice, Field, useFields } from '../../parts/fields.tsx'
import { Secret } from './secret.tsx'

const USES = [
  { use: 'send', label: 'Sends jobs to the queues', hint: 'emails' },
  { use: 'work', label: 'Runs the jobs of the queues', hint: 'emails, billing.*' },
  { use: 'manage', label: 'Lists, retries and removes jobs of the queues', hint: 'emails' },
  { use: 'watch', label: 'Only reads the jobs and results of the queues', hint: 'exports' },
  { use: 'produce', label: 'Writes the topics', hint: 'bills.*' },
  { use: 'consume', label: 'Reads the topics', hint: 'orders, payments' },
] as const

export function CreateUser({ roles, close }: Closable & { readonly roles: readonly string[] }): VNode {
  const [fields, bind] = useFields({
    name: '',
    role: '',
    send: '',
    work: '',
    manage: '',
    watch: '',
    produce: '',
    consume: '',
  })
  const [made, setMade] = useState<UserView | null>(null)
  const name = fields.name.trim()
  const namesOf = (use: (typeof USES)[number]['use']): string[] => fields[use].split(/[\s,]+/).filter(Boolean)
  const command = commandLine(
    'user create',
    [name],
    filledIn({
      '--role': fields.role,
      ...Object.fromEntries(USES.map(({ use }) => [`--${use}`, namesOf(use)])),
    }),
  )
  const run = async (): Promise<void> => {
    const acls = applicationAcls(`User:${name}`, {
      ...Object.fromEntries(USES.map(({ use }) => [use, namesOf(use)])),
      topicsOfQueues: await topicsOfQueues(
        [...namesOf('work'), ...namesOf('manage'), ...namesOf('watch')],
        describe,
      ),
    })
    setMade(
      await write(routes.createUser, {
        body: { name, roles: fields.role === '' ? [] : [fields.role], acls },
      }),
    )
  }
  return (
    <Dialog title="Create a user" close={close}>
      {made !== null ? (
        <Secret user={made} />
      ) : (
        <ActionForm verb="Create" command={command} isReady={name !== ''} run={run}>
          <div class="row">
            <Field label="Name" {...bind('name')} />
            <Choice
              label="Role"
              choices={{ '': 'none', ...Object.fromEntries(roles.map(role => [role, role])) }}
              {...bind('role')}
            />
          </div>
          {USES.map(({ use, ...labelled }) => (
            <Field key={use} {...labelled} {...bind(use)} />
          ))}
        </ActionForm>
      )}
    </Dialog>
  )
}

/** Null: the queue is not there yet. */
function describe(name: string): Promise<{ readonly config: Readonly<Record<string, string>> } | null> {
  return read(routes.describeTopic, { params: { name } }).catch(error =>
    apiErrorOf(error).code === 'UNKNOWN_TOPIC' ? null : Promise.reject(error),
  )
}
