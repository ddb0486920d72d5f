import type { VNode } from 'preact'
import { logIn } from '../api/session.ts'
import { ActionForm } from '../parts/dialog.tsx'
import { Field, useFields } from '../parts/fields.tsx'

export function LoginForm(): VNode {
  const [{ user, password }, bind] = useFields({ user: '', password: '' })
  return (
    <ActionForm verb="Log in" isReady={user !== '' && password !== ''} run={() => logIn(user, password)}>
      <Field label="User" {...bind('user')} />
      <Field label="Password" kind="password" {...bind('password')} />
    </ActionForm>
  )
}
