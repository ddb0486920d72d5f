import type { Case } from '../play.ts'
import { CLASSIC_GROUP_CASES } from './classic-groups.ts'
import { CLUSTER_CASES } from './cluster.ts'
import { CONFIG_CASES } from './configs.ts'
import { CONSUMER_GROUP_CASES } from './consumer-groups.ts'
import { FETCH_CASES } from './fetch.ts'
import { PRODUCE_CASES } from './produce.ts'
import { READ_BACK_CASES } from './read-back.ts'
import { SECURITY_CASES } from './security.ts'
import { SHARE_GROUP_CASES } from './share-groups.ts'
import { SHARE_SESSION_CASES } from './share-sessions.ts'
import { SWITCHED_OFF_CASES } from './switched-off.ts'
import { TIER_CASES } from './tiers.ts'
import { TOPIC_CASES } from './topics.ts'
import { TRANSACTION_CASES } from './transactions.ts'

/** The written cases: for each API the ordinary request, and the ways in which it can be wrong. */
const ALL: readonly Case[] = [
  PRODUCE_CASES,
  FETCH_CASES,
  TOPIC_CASES,
  CONFIG_CASES,
  READ_BACK_CASES,
  SWITCHED_OFF_CASES,
  CLASSIC_GROUP_CASES,
  CONSUMER_GROUP_CASES,
  SHARE_GROUP_CASES,
  SHARE_SESSION_CASES,
  TRANSACTION_CASES,
  TIER_CASES,
  CLUSTER_CASES,
  SECURITY_CASES,
].flat()

export const CASES = ALL.filter(({ hasRights }) => hasRights !== true)
/** For clusters with logins and rights. */
export const CASES_WITH_RIGHTS = ALL.filter(({ hasRights }) => hasRights !== false)
