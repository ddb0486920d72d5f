import { DmqError } from 'dmq-wire/base/errors'
import { after } from 'dmq-wire/base/soon'
import type { WrittenLine } from 'dmq-wire/rest/record-schemas'
import type { Caller } from 'dmq-wire/security/caller'
import type { TopicWriter } from './topic-writer.ts'
import { type IdempotencyToken, isOfOtherTopic, type TokenOwner, ticketOf, useOf } from './write-ticket.ts'

export type IdempotentWrite = {
  readonly topic: string
  readonly body: Buffer
  readonly caller: Caller
  readonly owner: TokenOwner | null
  /** A ticket as the client has sent it, or `new`. */
  readonly ticket: string
  readonly isFirstAttempt: boolean
}

export type IdempotentOutcome = {
  readonly written: readonly WrittenLine[]
  /** Null: the client has to ask for a new one. */
  readonly next: IdempotencyToken | null
  /** True if no attempt with this ticket has stored anything in this topic. */
  readonly isVoid: boolean
}

/** Carries out a write that has a ticket, or asks for the first one. */
export async function writeIdempotently(
  writer: TopicWriter,
  write: IdempotentWrite,
): Promise<IdempotentOutcome> {
  const { topic, body, caller, owner, isFirstAttempt } = write
  if (write.ticket === 'new')
    return { written: [], next: await firstIdempotencyToken(writer, write), isVoid: false }

  const facts = writer.factsOf(topic)
  const ticket = ticketOf(write.ticket, owner)
  // A client whose login or cluster has changed goes on with a ticket of its own.
  if (!ticket.isOwn && !isFirstAttempt && !isOfOtherTopic(ticket, facts))
    throw new DmqError(
      'INVALID_REQUEST',
      `this ticket was not given to ${owner!.principal}; ask for one with ticket=new`,
    )

  const use = ticket.isOwn ? useOf(ticket, facts, isFirstAttempt) : 'void'
  if (use === 'void') return { written: [], next: await writer.firstIdempotencyToken(facts), isVoid: true }
  const written = use === 'write' ? await writer.writeOnce(topic, body, ticket, caller) : []
  return after(writer.tokenAfter(ticket, facts), next => ({ written, next, isVoid: false }))
}

async function firstIdempotencyToken(
  writer: TopicWriter,
  { topic, body }: IdempotentWrite,
): Promise<IdempotencyToken> {
  if (body.length > 0)
    throw new DmqError(
      'INVALID_REQUEST',
      'ticket=new asks for a ticket, and takes no lines: send them with the ticket of its response',
    )
  const ticket = await writer.firstIdempotencyToken(writer.factsOf(topic))
  if (ticket !== null) return ticket
  throw new DmqError(
    'COORDINATOR_NOT_AVAILABLE',
    'this node has no producer id left, and no controller gives it more now',
  )
}
