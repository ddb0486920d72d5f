import { commandLine } from 'dmq-wire/base/command-line'
import { CLUSTER_CONFIG, CREATES_LETTER_TOPICS, DEAD_LETTER_PREFIX } from './cluster-config.ts'
import type { Image } from './image.ts'
import { COPY_OF, TAKES_DEAD_LETTERS } from './topic-config.ts'

/** Returns how the names of topics for dead letters begin. */
export function deadLetterPrefixOf({ cluster }: Image): string {
  return cluster.config?.[DEAD_LETTER_PREFIX] ?? CLUSTER_CONFIG[DEAD_LETTER_PREFIX]!.default
}

/** True if this topic for dead letters is missing, and the cluster is to create it. */
export function isLetterTopicDue(image: Image, name: string): boolean {
  const isAllowed =
    image.cluster.config?.[CREATES_LETTER_TOPICS] === 'true' && name.startsWith(deadLetterPrefixOf(image))
  return isAllowed && image.topic(name) === undefined
}

/** Returns why dead letters cannot be written to this topic, with the remedy; null: they can. */
export function letterTopicFault(image: Image, name: string): string | null {
  const topic = image.topic(name)
  const prefix = deadLetterPrefixOf(image)
  if (!name.startsWith(prefix))
    return `the name of a topic for dead letters begins with "${prefix}", and ${name} does not. Change errors.deadletterqueue.topic.name of the group`
  if (topic === undefined)
    return `the topic for dead letters, ${name}, does not exist. Create it with the config ${TAKES_DEAD_LETTERS}=true`
  if (topic.config[TAKES_DEAD_LETTERS] !== 'true')
    return `${name} takes no dead letters. Set its config ${TAKES_DEAD_LETTERS}=true`
  if (topic.config[COPY_OF])
    return `${name} is the target of dmq copy. Run: ${commandLine('topic promote', [name])}`
  return null
}
