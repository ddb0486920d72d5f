import type { ComponentChildren, VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { apiErrorOf } from '../api/client.ts'
import { Problem } from './basics.tsx'
import { ActionForm, type Closable, Dialog, useWork } from './dialog.tsx'

/** The metadata also changes for reasons that leave a plan as it is. So often it is then sent again without a question. */
const ATTEMPTS = 5

type Versioned = { readonly version?: number }
type Props<Plan> = Closable & {
  readonly title: string
  readonly make: () => Promise<Plan>
  readonly children: (plan: Plan) => ComponentChildren
  /** Left out: the plan is only shown. */
  readonly action?: {
    readonly verb: string
    readonly command: string
    readonly isReady?: (plan: Plan) => boolean
    /** Must be refused with VERSION_CHANGED unless the metadata has this version. */
    readonly apply: (version: number) => Promise<unknown>
  }
}

/** Shows what would happen, and then does that or nothing: if the plan is another by then, it is shown and the user is asked again. */
export function PlanDialog<Plan extends Versioned>({
  title,
  close,
  make,
  action,
  children,
}: Props<Plan>): VNode {
  const [plan, setPlan] = useState<Plan | null>(null)
  const [hasChanged, setChanged] = useState(false)
  const planning = useWork()
  useEffect(() => planning.start(async () => setPlan(await make())), [])

  const apply = async (shown: Plan, attempts: number): Promise<void> => {
    try {
      await action!.apply(shown.version!)
      close()
    } catch (error) {
      if (apiErrorOf(error).code !== 'VERSION_CHANGED' || attempts === 1) throw error
      const next = await make()
      if (JSON.stringify({ ...next, version: 0 }) === JSON.stringify({ ...shown, version: 0 }))
        return apply(next, attempts - 1)
      setPlan(next)
      setChanged(true)
    }
  }
  return (
    <Dialog title={title} close={close} isWide>
      <Problem error={planning.error} />
      {planning.isBusy && <p class="faint">Planning…</p>}
      {hasChanged && (
        <p class="notice" role="alert">
          The cluster has changed since the plan was shown. Nothing was done. This is the plan now.
        </p>
      )}
      {plan !== null && children(plan)}
      {plan !== null && action !== undefined && (
        <ActionForm
          verb={action.verb}
          command={action.command}
          isReady={action.isReady?.(plan) ?? true}
          run={() => apply(plan, ATTEMPTS)}
        />
      )}
    </Dialog>
  )
}
