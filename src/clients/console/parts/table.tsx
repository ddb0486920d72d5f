import type { ComponentChildren, VNode } from 'preact'
import { useRef } from 'preact/hooks'
import { adjust, hrefWith, useQuery } from '../state/route.ts'
import { count } from '../text/numbers.ts'

export const PAGE_ROWS = 100

export type Column<Row> = {
  readonly title: string
  /** Stands in the place of the title. */
  readonly head?: VNode
  readonly cell: (row: Row) => ComponentChildren
  /** `number`: right-aligned. `wide`: left out on a phone. `long`: takes the space that is left, and is cut. `wrap`: may have several lines. */
  readonly is?: string
  /** The value of `sort` in the address. */
  readonly sort?: string
}

type Props<Row> = {
  readonly label: string
  readonly columns: readonly Column<Row>[]
  readonly rows: readonly Row[]
  readonly keyOf: (row: Row) => string | number
  /** Rows keep their places while the pointer is over them. */
  readonly isSteady?: boolean
  /** A click anywhere in a row follows its link. */
  readonly opens?: boolean
}

/** The arrow keys go through the elements with `data-row`. */
export function Table<Row>({
  label,
  columns,
  rows,
  keyOf,
  isSteady = false,
  opens = false,
}: Props<Row>): VNode {
  const body = useRef<HTMLTableSectionElement>(null)
  const places = useRef(new Map<string | number, number>())
  const placeOf = (row: Row): number => places.current.get(keyOf(row)) ?? rows.length
  const shown =
    isSteady && body.current?.matches(':hover') ? rows.toSorted((a, b) => placeOf(a) - placeOf(b)) : rows
  places.current = new Map(shown.map((row, i) => [keyOf(row), i]))
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a keyboard must be able to scroll it
    <section class="scroll" aria-label={label} tabIndex={0}>
      <table>
        <thead>
          <tr>
            {columns.map(column => (
              <Head key={column.title} {...column} />
            ))}
          </tr>
        </thead>
        <tbody ref={body}>
          {shown.map(row => (
            <tr key={keyOf(row)} {...(opens && { class: 'opens', onClick: openRow })}>
              {columns.map(({ title, cell, is }) => (
                <td key={title} class={is}>
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  )
}

function openRow({ currentTarget, target }: MouseEvent): void {
  const isOwnClick =
    (target as Element).closest('a, button') !== null || getSelection()?.isCollapsed === false
  if (!isOwnClick) (currentTarget as Element).querySelector<HTMLElement>('[data-row]')?.click()
}

function Head({ title, head, is, sort }: Omit<Column<never>, 'cell'>): VNode {
  const query = useQuery()
  const isSorted = (query.sort ?? 'name') === sort
  const descending = isSorted ? query.descending !== 'true' : sort !== 'name'
  return (
    <th scope="col" class={is} aria-sort={isSorted ? (descending ? 'ascending' : 'descending') : undefined}>
      {sort === undefined ? (
        (head ?? title)
      ) : (
        <a href={hrefWith({ sort, descending, skip: null })}>{title}</a>
      )}
    </th>
  )
}

/** Returns the rows before this page. */
export function useSkip(): number {
  return Math.max(0, Math.trunc(Number(useQuery().skip)) || 0)
}

export function Pager({ total }: { readonly total: number }): VNode | null {
  const skip = useSkip()
  if (total <= PAGE_ROWS && skip === 0) return null
  return (
    <p class="pager">
      {skip > 0 && <a href={hrefWith({ skip: Math.max(0, skip - PAGE_ROWS) || null })}>Previous</a>}
      <span>
        {count(Math.min(total, skip + 1))} to {count(Math.min(total, skip + PAGE_ROWS))} of {count(total)}
      </span>
      {skip + PAGE_ROWS < total && <a href={hrefWith({ skip: skip + PAGE_ROWS })}>Next</a>}
    </p>
  )
}

/** Narrows the list of a page by `contains` in its address. */
export function NameFilter({ label }: { readonly label: string }): VNode {
  const { contains = '' } = useQuery()
  return (
    <input
      type="search"
      aria-label={label}
      placeholder={label}
      value={contains}
      onInput={event => adjust({ contains: event.currentTarget.value, skip: null })}
    />
  )
}
