import { printable } from 'dmq-wire/base/printable'
import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { useSession } from '../../api/session.ts'
import { useRead } from '../../api/use-read.ts'
import { Facts, Problem, Tabs, Title } from '../../parts/basics.tsx'
import { Opener } from '../../parts/dialog.tsx'
import { NameFilter, Table } from '../../parts/table.tsx'
import { href, useQuery } from '../../state/route.ts'
import { Acls, AddAcl } from './acls.tsx'
import { CreateUser } from './create-user.tsx'
import { Users } from './users.tsx'

const TABS = { users: 'Users', roles: 'Roles', acls: 'ACLs' }

export function AccessPage(): VNode {
  const { tab = 'users' } = useQuery()
  const mode = useRead(requestOf(routes.describeSecurity), 'version').data?.mode
  const roles = useRead(requestOf(routes.listRoles), 'version')
  const names = roles.data?.roles.map(({ name }) => name) ?? []
  const mayChange = useSession().cluster.includes('ADMINISTER')
  return (
    <>
      <Title name="Access">
        {tab !== 'roles' && <NameFilter label="Filter by name" />}
        {mayChange && (
          <Opener label="Create user">{close => <CreateUser roles={names} close={close} />}</Opener>
        )}
        {mayChange && <Opener label="Add ACL">{close => <AddAcl close={close} />}</Opener>}
      </Title>
      <Facts of={{ TLS: mode?.tls ?? '?', Login: mode?.login ?? '?', ACLs: mode?.rights ?? '?' }} />
      {mode !== undefined && mode.rights !== 'enforced' && (
        <p class="notice">
          ACLs are not enforced: whoever reaches a port may read, write and delete everything.{' '}
          <code>dmq security</code> shows the way to a secure cluster.
        </p>
      )}
      <Tabs
        label="Access"
        tabs={Object.entries(TABS).map(([one, name]) => [name, href(['access'], { tab: one }), one === tab])}
      />
      {tab === 'users' && <Users roles={names} mayChange={mayChange} />}
      {tab === 'acls' && <Acls mayChange={mayChange} />}
      {tab === 'roles' && (
        <>
          <Problem error={roles.error} />
          <Table
            label="Roles"
            rows={roles.data?.roles ?? []}
            keyOf={({ name }) => name}
            columns={[
              { title: 'Role', cell: ({ name }) => name },
              {
                title: 'May do',
                is: 'wrap',
                cell: ({ name, builtIn, acls }) =>
                  builtIn ?? (
                    <a href={href(['access'], { tab: 'acls', of: `Role:${name}` })}>
                      what {acls.length} ACLs allow
                    </a>
                  ),
              },
              {
                title: 'Members',
                is: 'wrap',
                cell: ({ members }) =>
                  `${printable(members.slice(0, 50).join(', '))}${members.length > 50 ? ` and ${members.length - 50} more` : ''}`,
              },
            ]}
          />
          <p class="faint">
            An ACL for <code>Role:name</code> makes a role of your own.
          </p>
        </>
      )}
    </>
  )
}
