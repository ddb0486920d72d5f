import { printable } from '../../../shared/base/printable.ts'
import { timeText } from '../../../shared/base/time-text.ts'
import type { JobEvent } from '../../../shared/protocol/rest/tracked-read-schemas.ts'
import { cell } from './queue-texts.ts'

export function eventText({
  at,
  cursor,
  event,
  id,
  name,
  progress,
  result,
  reason,
  dueAt,
}: JobEvent): string {
  const detail = name ?? progress ?? result ?? reason ?? timeText(dueAt ?? null)
  return printable(
    [timeText(at), cursor, event, id, cell(detail, 200)].filter(word => word != null).join('  '),
  )
}
