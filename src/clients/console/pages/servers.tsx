import { printable } from 'dmq-wire/base/printable'
import type { VNode } from 'preact'
import type { ServersView } from '../../../shared/protocol/rest/server-schemas.ts'

export function Servers({ view: { verdict, advice } }: { readonly view: ServersView }): VNode {
  return (
    <section aria-label="Losing a server">
      <h2>Can a server be lost?</h2>
      <p>{printable(verdict)}.</p>
      {advice !== null && <p class="faint">{printable(advice)}</p>}
    </section>
  )
}
