import { FatalError } from 'dmq-wire/base/errors'

/** Forms in which shells, Spring, Helm, Windows and manuals mark a value that is still to be filled in. */
const PLACEHOLDER =
  /\$\{[A-Za-z_][\w.-]*(:[^}]*)?\}|^(\$\(.*\)|\$[A-Z][A-Z\d]*_[A-Z\d_]*|\{\{.*\}\}|%[A-Z_][A-Z\d_]*%|<[\w .-]+>)$/

/** Throws if a secret is a placeholder such as `${NAME}`. Everybody could guess it. The message never repeats the text. */
export function refusePlaceholder(secret: string, what: string): void {
  if (!PLACEHOLDER.test(secret.trim())) return
  throw new FatalError(
    `${what} is a placeholder that was not filled in. DMQ expands no variables: put the secret itself there`,
  )
}
