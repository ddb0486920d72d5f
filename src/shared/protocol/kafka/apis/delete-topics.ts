import { i16, i32, list, struct, text, uuid } from '../fields.ts'
import { api } from './api.ts'

/** Deletes topics with their records. Requests have names of topics; from version 6 on, they can have ids instead. */
export const deleteTopics = api({
  key: 20,
  name: 'DeleteTopics',
  versions: [1, 6],
  flexible: 4,
  request: {
    topics: list(struct({ name: text.nullable(), topicId: uuid })).since(6),
    topicNames: list(text).until(5),
    timeoutMs: i32,
  },
  response: {
    throttleTimeMs: i32,
    responses: list(
      struct({
        name: text.nullable(6),
        topicId: uuid.since(6),
        errorCode: i16,
        errorMessage: text.since(5).nullable(5).or(null),
      }),
    ),
  },
  refuse: ({ topics, topicNames }, error) => ({
    responses: [...topicNames.map(name => ({ name })), ...topics].map(topic => ({ ...topic, ...error })),
  }),
})
