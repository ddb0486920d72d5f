import type { Chance } from '../../harness/chance.ts'
import { excused } from '../excuses.ts'
import type { Delivery, DeliveryInvariants } from '../invariants/deliveries.ts'
import { violated } from '../invariants/violation.ts'
import type { Group, SharesRun } from './run.ts'
import { type Acquired, type Outcome, ShareSession } from './session.ts'

type Held = Delivery & { readonly key: string }

/** Consumes one partition in share sessions, as one member after the other. Each ends at its first error, leaves, or dies. */
export class ShareConsumer {
  readonly #run: SharesRun
  readonly #group: Group
  readonly #partition: number
  readonly #chance: Chance
  readonly #judge: DeliveryInvariants

  constructor(run: SharesRun, group: Group, partition: number, chance: Chance) {
    this.#run = run
    this.#group = group
    this.#partition = partition
    this.#chance = chance
    this.#judge = group.judges[partition]!
  }

  async consume(): Promise<never> {
    const [run, chance, { name, topicId }] = [this.#run, this.#chance, this.#group]
    for (; ; await run.sleep(chance.exponential(100))) {
      const client = run.clients.newClient()
      const place = { topic: name, topicId, partition: this.#partition }
      await this.#consumeIn(new ShareSession(client, name, chance.uuid(), place))
      void client.end()
    }
  }

  async #consumeIn(session: ShareSession): Promise<void> {
    const [run, chance] = [this.#run, this.#chance]
    const happens = (share: number): boolean => run.isBusy && chance.happens(share)
    for (let held: Held[] = []; !happens(0.02);) {
      const leaves = session.epoch > 0 && happens(0.02)
      const askedAt = run.timeline.now
      const said = held.map(delivery => ({ ...delivery, type: this.#drawOutcome() }))
      for (const one of said) this.#judge.ending(one, one.type === 'accept')
      const wanted = {
        maxRecords: chance.pick([1, 5]),
        maxBytes: chance.pick([1, 100_000]),
        mode: chance.pick([0, 1]),
      }
      const fetched = await (leaves ? session.close(said) : session.fetch(said, wanted))
      if (fetched === 'notHeld') for (const one of said) this.#refused(one, one.type)
      if (typeof fetched === 'string') return
      for (const one of said) this.#confirmed(one, one.type, askedAt)
      if (leaves) return

      held = fetched.map(one => this.#take(one, session, askedAt))
      await run.sleep(chance.exponential(run.isBusy ? 2 * run.sharePlan.thinkMs : 20))
      while (held.length > 0 && happens(0.1)) {
        await run.sleep(chance.between(0, 1.2 * this.#group.rules.lockMs))
        if (!chance.happens(0.8)) continue
        const renewals = held.map(({ offset }) => ({ offset, type: 'renew' as const }))
        if (typeof (await session.acknowledge(renewals)) === 'string') return
        run.coverage.add('sessionLocksRenewed')
      }
    }
  }

  #drawOutcome(): Outcome {
    const chance = this.#chance
    if (!this.#run.isBusy || chance.happens(0.6)) return 'accept'
    return this.#group.limits === undefined && chance.happens(0.3) ? 'reject' : 'release'
  }

  #take({ offset, count, record }: Acquired, { memberId, epoch }: ShareSession, askedAt: number): Held {
    const { timeline, coverage } = this.#run
    const name = `${this.#group.name}/${this.#partition} ${offset}`
    if (record === undefined && !excused('acquired-without-record', this.#group.losesRecords, name))
      violated('Q3', `${name} is acquired without its record`)
    const times = { askedAt, gotAt: timeline.now, heldUntil: Number.NEGATIVE_INFINITY }
    const { key = '', value = '' } = record ?? {}
    const delivery = { offset, key, value, count, holder: memberId, lock: `${memberId} ${epoch}`, ...times }
    if (record !== undefined && this.#judge.delivered(delivery)) coverage.add('recordBackoffsKept')
    this.#group.limits?.began(askedAt, timeline.now)
    coverage.add(count > 1 ? 'recordsAcquiredAgain' : 'recordsAcquired')
    return delivery
  }

  #refused(delivery: Held, type: Outcome): void {
    if (type === 'accept') this.#judge.refused(delivery)
    this.#run.coverage.add('sessionLocksLost')
  }

  /** An offset before the start offset gets no error, whatever is said of it. It is finished either way. */
  #confirmed(delivery: Held, type: Outcome, sentAt: number): void {
    const { timeline, coverage } = this.#run
    const { rules, limits } = this.#group
    if (type === 'release') this.#judge.released(delivery, sentAt, rules.backoffMs, timeline.now)
    else this.#judge.finished(delivery, timeline.now)
    const held = { name: `offset ${delivery.offset}`, key: delivery.key, from: delivery.gotAt, to: sentAt }
    if (this.#judge.isAlone(delivery) && limits?.held(held)) coverage.add('groupLimitsReached')
  }
}
