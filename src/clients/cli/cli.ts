import type { Command } from 'commander'
import { acl } from './commands/acl.ts'
import { audit } from './commands/audit.ts'
import { broker } from './commands/broker.ts'
import { cluster } from './commands/cluster.ts'
import { config } from './commands/config.ts'
import { consume } from './commands/consume.ts'
import { copy } from './commands/copy.ts'
import { cron } from './commands/cron.ts'
import { explain } from './commands/explain.ts'
import { features } from './commands/features.ts'
import { group } from './commands/group.ts'
import { history } from './commands/history.ts'
import { job } from './commands/job.ts'
import { leader } from './commands/leader.ts'
import { login } from './commands/login.ts'
import { plan } from './commands/plan.ts'
import { produce } from './commands/produce.ts'
import { queue } from './commands/queue.ts'
import { quorum } from './commands/quorum.ts'
import { quota } from './commands/quota.ts'
import { reassign } from './commands/reassign.ts'
import { rebalance } from './commands/rebalance.ts'
import { role } from './commands/role.ts'
import { schema } from './commands/schema.ts'
import { security } from './commands/security.ts'
import { tier } from './commands/tier.ts'
import { topic } from './commands/topic.ts'
import { transaction } from './commands/transaction.ts'
import { user } from './commands/user.ts'
import { wait } from './commands/wait.ts'
import { orderOptions } from './option-order.ts'

/** Entry point of this module: adds the commands that talk to a running cluster. They use only its REST API. */
export function addClusterCommands(program: Command): void {
  topic(program)
  produce(program)
  consume(program)
  queue(program)
  job(program)
  cron(program)
  schema(program)
  copy(program)
  broker(program)
  leader(program)
  group(program)
  transaction(program)
  config(program)
  quota(program)
  login(program)
  user(program)
  role(program)
  acl(program)
  security(program)
  audit(program)
  reassign(program)
  rebalance(program)
  tier(program)
  features(program)
  cluster(program)
  quorum(program)
  history(program)
  explain(program)
  plan(program)
  wait(program)
  orderOptions(program)
}
