import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { commandLine } from '../../../../shared/base/command-line.ts'
import { printable } from '../../../../shared/base/printable.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import type { UserList, UserView } from '../../../../shared/protocol/rest/security-schemas.ts'
import { ofUser, write } from '../../api/client.ts'
import { logIn } from '../../api/session.ts'
import { Copy, sentence } from '../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog } from '../../parts/dialog.tsx'

export function Secret({ user: { name, secret = '', warnings = [] } }: { readonly user: UserView }): VNode {
  return (
    <>
      <p role="status">This is the secret of {printable(name)}. It is shown only now.</p>
      <div class="command">
        <code>{secret}</code>
        <Copy text={secret} label="Copy secret" />
      </div>
      {warnings.map(text => (
        <p key={text} class="notice">
          {sentence(text)}
        </p>
      ))}
    </>
  )
}

/** A rotation: the old secret stays good until its owner has the new one. So a lost response or a closed tab locks nobody out. */
export function OwnSecret({ user, close }: Closable & { readonly user: UserList['users'][number] }): VNode {
  const { name } = user
  const [made, setMade] = useState<UserView | null>(null)
  const change = (body: { readonly rotation: 'begin' | 'end'; readonly secret?: true }): Promise<UserView> =>
    write(routes.changeUser, { ...ofUser(name), body })
  const retire = async (): Promise<void> => {
    // That ends all logins of this user.
    await change({ rotation: 'end' })
    await logIn(name, made!.secret!)
    close()
  }
  return (
    <Dialog title="A new secret for yourself" close={close}>
      {made === null ? (
        <ActionForm
          verb="Make a secret"
          command={commandLine('user password', [name], { '--keep-old': true })}
          run={async () => setMade(await change({ rotation: 'begin', secret: true }))}
        >
          <p>Your present secret stays good until you end it in the next step.</p>
        </ActionForm>
      ) : (
        <ActionForm
          key="retire"
          verb="End the old secret"
          command={commandLine('user retire-secret', [name])}
          confirm={name}
          run={retire}
        >
          <Secret user={made} />
          <p>Store it first. Then end the old one, and with it your other logins and connections.</p>
        </ActionForm>
      )}
    </Dialog>
  )
}
