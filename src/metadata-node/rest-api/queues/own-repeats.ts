import { requestOf } from '../../../shared/protocol/rest/request.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Context } from '../context.ts'
import { askLeader } from './schedule.ts'

/** Stops the repeating jobs of a queue in a schedule that it shares with others, whose workers would go on getting their runs. */
export async function stopRepeatsOf(context: Context, queue: string, topic: string): Promise<void> {
  let after: number | undefined
  do {
    const page = await askLeader(
      context,
      topic,
      requestOf(routes.listRepeats, { params: { topic }, query: { after } }),
    )
    for (const { name } of page.repeats.filter(one => one.queue === queue))
      await askLeader(
        context,
        topic,
        requestOf(routes.stopRepeat, {
          params: { topic },
          body: { name, queue },
        }),
      )
    after = page.next ?? undefined
  } while (after !== undefined)
}
