import type { AnswerOf } from 'dmq-wire/rest/route'
import * as routes from '../../shared/protocol/rest/routes.ts'
import type { Session } from './session.ts'

const PAGE = 1_000

type Topics = AnswerOf<typeof routes.listTopics>['topics']

export async function allTopics(client: Session['client']): Promise<Topics> {
  const topics: Topics = []
  let after: string | undefined
  do {
    const page = await client.call(routes.listTopics, { query: { limit: PAGE, after } })
    topics.push(...page.topics)
    after = page.next
  } while (after !== undefined)
  return topics
}
