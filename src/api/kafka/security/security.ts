import { createAcls, deleteAcls, describeAcls } from '../../../protocol/kafka/apis/acls.ts'
import {
  alterUserScramCredentials,
  describeUserScramCredentials,
} from '../../../protocol/kafka/apis/scram-credentials.ts'
import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'
import { handler } from '../handler.ts'

/** The answer of a Kafka without an authorizer, which consoles understand. Nobody can log in yet. */
const DISABLED = {
  errorCode: KAFKA_ERRORS.SECURITY_DISABLED,
  errorMessage: 'nobody can log in yet: there are no users, and no rules for them',
}
const NOTHING = { throttleTimeMs: 0, errorCode: KAFKA_ERRORS.NONE, errorMessage: null }

export const handleDescribeAcls = handler(describeAcls, () => ({
  throttleTimeMs: 0,
  ...DISABLED,
  resources: [],
}))

export const handleCreateAcls = handler(createAcls, (_, { creations }) => ({
  throttleTimeMs: 0,
  results: creations.map(() => DISABLED),
}))

export const handleDeleteAcls = handler(deleteAcls, (_, { filters }) => ({
  throttleTimeMs: 0,
  filterResults: filters.map(() => ({ ...DISABLED, matchingAcls: [] })),
}))

export const handleDescribeUserScramCredentials = handler(describeUserScramCredentials, (_, { users }) => ({
  ...NOTHING,
  results: (users ?? []).map(({ name: user }) => ({
    user,
    errorCode: KAFKA_ERRORS.RESOURCE_NOT_FOUND,
    errorMessage: `there is no user ${user}`,
    credentialInfos: [],
  })),
}))

export const handleAlterUserScramCredentials = handler(
  alterUserScramCredentials,
  (_, { deletions, upsertions }) => ({
    throttleTimeMs: 0,
    results: [...deletions, ...upsertions].map(({ name: user }) => ({ user, ...DISABLED })),
  }),
)
