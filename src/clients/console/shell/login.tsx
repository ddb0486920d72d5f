import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { apiErrorOf, read } from '../api/client.ts'
import { logIn } from '../api/session.ts'
import { goToIssuer, signOnFault } from '../api/sign-on.ts'
import { ActionForm } from '../parts/dialog.tsx'
import { Field, useFields } from '../parts/fields.tsx'
import { useStore } from '../state/store.ts'

export function LoginForm(): VNode {
  const [{ user, password }, bind] = useFields({ user: '', password: '' })
  return (
    <>
      <SingleSignOn />
      <ActionForm verb="Log in" isReady={user !== '' && password !== ''} run={() => logIn(user, password)}>
        <Field label="User" {...bind('user')} />
        <Field label="Password" kind="password" {...bind('password')} />
      </ActionForm>
    </>
  )
}

function SingleSignOn(): VNode | null {
  const [issuer, setIssuer] = useState<string | null>(null)
  const fault = useStore(signOnFault)
  useEffect(() => {
    read(routes.describeSignOn).then(
      view => setIssuer(view.issuer),
      () => {},
    )
  }, [])
  if (issuer === null) return null
  return (
    <section aria-label="Single sign-on">
      <p>
        <button
          type="button"
          class="first"
          onClick={() => goToIssuer().catch(error => signOnFault.set(apiErrorOf(error).message))}
        >
          Continue with {new URL(issuer).host}
        </button>
      </p>
      {fault !== null && (
        <p class="problem" role="alert">
          {fault}
        </p>
      )}
    </section>
  )
}
