import { counted } from 'dmq-wire/base/counted'
import { printable } from 'dmq-wire/base/printable'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { UnsupportedItem } from '../../../shared/protocol/rest/registry-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { COPY_OF, SCHEMAS_CONFIG, SCHEMAS_TOPIC } from '../../../shared/protocol/rest/schemas-topic.ts'
import type { Session } from '../session.ts'

/** `--json` has all. */
const SUBJECTS_SHOWN = 10

/** Takes the topic of another registry over, and names what DMQ does not keep of it. */
export async function adopt(session: Session, isDryRun: boolean): Promise<void> {
  const { client, print } = session
  const params = { name: SCHEMAS_TOPIC }
  const { config } = await client.call(routes.describeTopic, { params })
  if (config?.[COPY_OF] && !isDryRun)
    throw new RequestFailed(
      'INVALID_REQUEST',
      `${SCHEMAS_TOPIC} is still being copied. End that first, with dmq copy --finish`,
    )
  const unsupported = await client.call(routes.listUnsupported, {})
  if (!isDryRun) await client.call(routes.updateTopic, { params, body: { config: SCHEMAS_CONFIG } })
  const outcome = isDryRun
    ? `${SCHEMAS_TOPIC} was not changed`
    : `the schema registry of DMQ owns ${SCHEMAS_TOPIC} now, and takes new schemas unless its mode forbids that`
  print({ adopted: isDryRun ? null : SCHEMAS_TOPIC, unsupported }, () =>
    [outcome, ...linesOf(unsupported)].join('\n'),
  )
}

function linesOf(unsupported: readonly UnsupportedItem[] | null): string[] {
  if (unsupported === null) return ['The nodes are too old to say what DMQ does not keep of it.']
  if (unsupported.length === 0) return ['DMQ keeps all that it holds.']
  const lines = unsupported.map(({ what, count, subjects }) => {
    const more = subjects.length > SUBJECTS_SHOWN ? [`and ${subjects.length - SUBJECTS_SHOWN} more`] : []
    const names = [...subjects.slice(0, SUBJECTS_SHOWN), ...more].join(', ')
    return printable(`- ${what} (${counted(count, 'record')}${names && `: ${names}`})`)
  })
  return ['DMQ does not keep the following. The records stay in the topic.', ...lines]
}
