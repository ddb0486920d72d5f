import { printable } from 'dmq-wire/base/printable'
import { requestOf } from 'dmq-wire/rest/request'
import {
  type Acl,
  aclKey,
  aclText,
  CLUSTER_NAME,
  OPERATIONS,
  type Operation,
  type ResourceType,
  typeText,
} from 'dmq-wire/security/acl'
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { aclCommand } from '../../../../shared/security/acl-commands.ts'
import { allowing } from '../../../../shared/security/application-acls.ts'
import { write } from '../../api/client.ts'
import { useSession } from '../../api/session.ts'
import { useRead } from '../../api/use-read.ts'
import { Empty, Problem, sentence } from '../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog, Opener } from '../../parts/dialog.tsx'
import { Choice, Field, useFields } from '../../parts/fields.tsx'
import { type Column, PAGE_ROWS, Pager, Table, useSkip } from '../../parts/table.tsx'
import { hrefWith, useQuery } from '../../state/route.ts'

const TYPES = { TOPIC: 'topic', GROUP: 'group', TRANSACTIONAL_ID: 'transactional id', CLUSTER: 'the cluster' }

function resourceOf({ resourceType, patternType, resourceName }: Acl): string {
  return resourceType === 'CLUSTER'
    ? 'the cluster'
    : `${typeText(resourceType)} ${printable(resourceName)}${patternType === 'PREFIXED' ? '*' : ''}`
}

export function Acls({ mayChange }: { readonly mayChange: boolean }): VNode {
  const { data, error } = useRead(requestOf(routes.listAcls), 'version')
  const { contains = '', of } = useQuery()
  const text = contains.toLowerCase()
  const skip = useSkip()
  const acls =
    data?.acls.filter(
      acl =>
        (of ?? acl.principal) === acl.principal &&
        `${acl.principal} ${acl.resourceName}`.toLowerCase().includes(text),
    ) ?? []
  const columns: Column<Acl>[] = [
    { title: 'Principal', is: 'key', cell: ({ principal }) => printable(principal) },
    {
      title: 'Rule',
      cell: ({ permission, operation }) =>
        permission === 'DENY' ? <b>deny {operation}</b> : `allow ${operation}`,
    },
    { title: 'On', is: 'long', cell: resourceOf },
    { title: 'From', is: 'wide', cell: ({ host }) => (host === '*' ? 'anywhere' : printable(host)) },
  ]
  if (mayChange) columns.push({ title: 'Action', is: 'number', cell: acl => <RemoveAcl acl={acl} /> })
  return (
    <>
      <Problem error={error} />
      {of !== undefined && (
        <p>
          Only those of {printable(of)}. <a href={hrefWith({ of: null, skip: null })}>Show all</a>
        </p>
      )}
      {data !== null && acls.length === 0 && (
        <Empty>{text === '' && of === undefined ? 'There is no ACL yet.' : 'No ACL names this.'}</Empty>
      )}
      {acls.length > 0 && (
        <Table label="ACLs" columns={columns} rows={acls.slice(skip, skip + PAGE_ROWS)} keyOf={aclKey} />
      )}
      <Pager total={acls.length} />
    </>
  )
}

function RemoveAcl({ acl }: { readonly acl: Acl }): VNode {
  const { principal } = useSession()
  const mayBeOwn =
    acl.principal === principal || !acl.principal.startsWith('User:') || acl.principal === 'User:*'
  const mayLockOut = mayBeOwn && acl.resourceType === 'CLUSTER' && acl.permission === 'ALLOW'
  return (
    <Opener label="Remove" name={aclText(acl)}>
      {close => (
        <Dialog title="Remove an ACL" close={close}>
          <ActionForm
            verb="Remove"
            command={aclCommand('remove', acl)}
            {...(mayLockOut && { confirm: acl.principal })}
            run={() => write(routes.removeAcls, { body: { filters: [acl] } }).then(close)}
          >
            <p>{printable(aclText(acl))}.</p>
            {mayLockOut && (
              <p class="notice">
                If you administer the cluster through this ACL, only a user with the role admin can give it
                back to you.
              </p>
            )}
          </ActionForm>
        </Dialog>
      )}
    </Opener>
  )
}

export function AddAcl({ close }: Closable): VNode {
  const [fields, bind] = useFields({
    who: '',
    permission: 'ALLOW',
    operation: 'READ',
    type: 'TOPIC',
    name: '',
  })
  const who = fields.who.trim()
  const name = fields.type === 'CLUSTER' ? CLUSTER_NAME : fields.name.trim()
  const rule = allowing(
    /^(User|Role):/.test(who) ? who : `User:${who}`,
    fields.operation as Operation,
    fields.type as ResourceType,
    name,
  )
  const acl = { ...rule, permission: fields.permission as Acl['permission'] }
  const [warnings, setWarnings] = useState<readonly string[]>([])
  const run = async (): Promise<void> => {
    const { warnings: told = [] } = await write(routes.addAcls, { body: { acls: [acl] } })
    if (told.length === 0) close()
    else setWarnings(told)
  }
  if (warnings.length > 0)
    return (
      <Dialog title="The ACL is added" close={close}>
        {warnings.map(text => (
          <p key={text} class="notice" role="alert">
            {sentence(text)}
          </p>
        ))}
      </Dialog>
    )
  return (
    <Dialog title="Add an ACL" close={close}>
      <ActionForm verb="Add" command={aclCommand('add', acl)} isReady={who !== '' && name !== ''} run={run}>
        <Field label="Principal" hint="a user, or Role:name" {...bind('who')} />
        <div class="row">
          <Choice label="Rule" choices={{ ALLOW: 'allow', DENY: 'deny' }} {...bind('permission')} />
          <Choice label="Operation" choices={Object.keys(OPERATIONS)} {...bind('operation')} />
          <Choice label="On" choices={TYPES} {...bind('type')} />
        </div>
        {fields.type !== 'CLUSTER' && <Field label="Name" hint="orders, bills.* or *" {...bind('name')} />}
      </ActionForm>
    </Dialog>
  )
}
