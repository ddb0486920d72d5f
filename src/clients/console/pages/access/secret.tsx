import { commandLine } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import type { UserList, UserView } from '../../../../shared/protocol/rest/security-schemas.ts'
import { ofUser, write } from '../../api/client.ts'
import { logIn } from '../../api/session.ts'
import { Copy, sentence } from '../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog } from '../../parts/dialog.tsx'

export function Secret({
  user: { name, secret = '', warnings = [] },
}: {
  readonly user: Pick<UserView, 'name' | 'secret' | 'warnings'>
}): VNode {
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

/** The secret is made here, and shown before it is set. So a lost response or a closed tab locks nobody out. */
export function OwnSecret({
  user: { name },
  close,
}: Closable & { readonly user: UserList['users'][number] }): VNode {
  const [secret] = useState(newSecret)
  const run = async (): Promise<void> => {
    // That ends all logins of this user.
    await write(routes.changeUser, { ...ofUser(name), body: { password: secret } })
    await logIn(name, secret)
    close()
  }
  return (
    <Dialog title="A new secret for yourself" close={close}>
      <ActionForm
        verb="Use this secret"
        command={commandLine('user password', [name])}
        confirm={name}
        run={run}
      >
        <Secret user={{ name, secret }} />
        <p>
          Store it first. Your present secret stays good until you confirm, and then ends with your other
          logins and connections.
        </p>
      </ActionForm>
    </Dialog>
  )
}

function newSecret(): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(24)), byte =>
    byte.toString(16).padStart(2, '0'),
  ).join('')
}
