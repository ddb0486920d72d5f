export { SCHEMAS_CONFIG, SCHEMAS_TOPIC } from '../../metadata/schemas-topic.ts'
export { COPY_OF } from '../../metadata/topic-config.ts'
