import type { VNode } from 'preact'
import { lineOf } from '../../../text/content.ts'

/** A number from 0 to 100 is a bar, also as the field `percent` of an object. All else is text. */
export function Progress({ json }: { readonly json: string }): VNode {
  const [, whole, field] = /^([\d.]+)$|"percent":([\d.]+)[,}]/.exec(json) ?? []
  const percent = Number(whole ?? field)
  if (!(percent <= 100)) return <>{lineOf(json)}</>
  return (
    <>
      <progress aria-label="Progress" max={100} value={percent} />{' '}
      {whole === undefined ? lineOf(json) : `${Math.round(percent)} %`}
    </>
  )
}
