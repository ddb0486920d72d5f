import { commandLine } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import type { UserList, UserView } from '../../../../shared/protocol/rest/security-schemas.ts'
import { ofUser, write } from '../../api/client.ts'
import { useSession } from '../../api/session.ts'
import { useRead } from '../../api/use-read.ts'
import { Empty, Mark, Problem, Time } from '../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog, Opener } from '../../parts/dialog.tsx'
import { Choice, useFields } from '../../parts/fields.tsx'
import { type Column, PAGE_ROWS, Pager, Table, useSkip } from '../../parts/table.tsx'
import { href, useQuery } from '../../state/route.ts'
import { OwnSecret, Secret } from './secret.tsx'

type User = UserList['users'][number]
type WithRoles = { readonly roles: readonly string[] }

export function Users({ roles, mayChange }: WithRoles & { readonly mayChange: boolean }): VNode {
  const { data, error } = useRead(requestOf(routes.listUsers), 'version')
  const { contains = '' } = useQuery()
  const skip = useSkip()
  const users = data?.users.filter(({ name }) => name.toLowerCase().includes(contains.toLowerCase())) ?? []
  const columns: Column<User>[] = [
    {
      title: 'User',
      is: 'long',
      cell: ({ name }) => (
        <a data-row href={href(['access'], { tab: 'acls', of: `User:${name}` })}>
          {printable(name)}
        </a>
      ),
    },
    { title: 'Roles', is: 'key', cell: user => user.roles.join(', ') },
    {
      title: 'Logs in by',
      is: 'wrap',
      cell: ({ mechanisms, isDisabled, isRotating }) =>
        isDisabled ? (
          <Mark look="AT_RISK">disabled</Mark>
        ) : mechanisms.length === 0 ? (
          'certificate or issuer'
        ) : (
          <>
            {isRotating ? 'two secrets' : 'a secret'}
            <span class="wide">: {mechanisms.join(', ')}</span>
          </>
        ),
    },
    { title: 'Created', is: 'number wide', cell: ({ createdAt }) => <Time at={createdAt} ago /> },
  ]
  if (mayChange)
    columns.push({ title: 'Actions', is: 'number', cell: user => <UserActions user={user} roles={roles} /> })
  return (
    <>
      <Problem error={error} />
      {data !== null && users.length === 0 && (
        <Empty>
          {contains === ''
            ? 'There is no user yet. Create an administrator first.'
            : 'No user has this in its name.'}
        </Empty>
      )}
      {users.length > 0 && (
        <Table
          label="Users"
          columns={columns}
          rows={users.slice(skip, skip + PAGE_ROWS)}
          keyOf={({ name }) => name}
        />
      )}
      <Pager total={users.length} />
    </>
  )
}

function UserActions({ user, roles }: WithRoles & { readonly user: User }): VNode {
  const { name } = user
  const isOwn = useSession().principal === `User:${name}`
  // Another administrator changes one's roles or deletes one, so that nobody locks themselves out.
  if (isOwn)
    return (
      <div class="tools end">
        <Opener label="New secret" name={`for ${name}`}>
          {close => <OwnSecret user={user} close={close} />}
        </Opener>
      </div>
    )
  return (
    <div class="tools end">
      <Opener label="Roles" name={`of ${name}`}>
        {close => <ChangeRole {...{ user, roles, close }} />}
      </Opener>
      <Opener label="New secret" name={`for ${name}`}>
        {close => <NewSecret name={name} close={close} />}
      </Opener>
      <Opener label="Delete" name={name}>
        {close => (
          <Dialog title={`Delete user ${name}`} close={close}>
            <ActionForm
              verb="Delete"
              command={commandLine('user delete', [name])}
              confirm={name}
              run={() => write(routes.deleteUser, ofUser(name)).then(close)}
            >
              <p>Its ACLs go with it, and its connections end.</p>
            </ActionForm>
          </Dialog>
        )}
      </Opener>
    </div>
  )
}

function ChangeRole({ user: latest, roles, close }: Closable & WithRoles & { readonly user: User }): VNode {
  // Or the button could turn into its opposite under the pointer.
  const [user] = useState(latest)
  const [{ role }, bind] = useFields({ role: 'viewer' })
  const has = user.roles.includes(role)
  const run = () =>
    write(routes.changeUser, {
      ...ofUser(user.name),
      body: has ? { removeRoles: [role] } : { addRoles: [role] },
    }).then(close)
  return (
    <Dialog title={`Roles of ${user.name}`} close={close}>
      <ActionForm
        verb={has ? 'Revoke' : 'Grant'}
        command={commandLine(has ? 'role revoke' : 'role grant', [role, user.name])}
        run={run}
      >
        <p>It has {user.roles.join(', ') || 'no role'}.</p>
        <Choice label="Role" choices={roles} {...bind('role')} />
      </ActionForm>
    </Dialog>
  )
}

function NewSecret({ name, close }: Closable & { readonly name: string }): VNode {
  const [made, setMade] = useState<UserView | null>(null)
  const run = async () => setMade(await write(routes.changeUser, { ...ofUser(name), body: { secret: true } }))
  return (
    <Dialog title={`A new secret for ${name}`} close={close}>
      {made !== null ? (
        <Secret user={made} />
      ) : (
        <ActionForm
          verb="Make a secret"
          command={commandLine('user password', [name])}
          confirm={name}
          run={run}
        >
          <p>The old one is invalid from then on, and the connections of this user end.</p>
        </ActionForm>
      )}
    </Dialog>
  )
}
