/** A partition by the name of its topic, as users and most of Kafka's requests give it. */
export type TopicPartition = { readonly topic: string; readonly partition: number }

/** A partition by the id of its topic. It never means a later topic of the same name. */
export type TopicIdPartition = { readonly topicId: string; readonly partition: number }
