import { connect, Reject } from 'dmq-queue'

/** Welcomes new users, and reminds those who have not confirmed their address after three days. */
export function startMailer(options, deliver) {
  const connection = connect(options)
  const emails = connection.queue('emails')
  emails.work(
    async ({ value, runId, signal }) => {
      if (!value.to.includes('@')) throw new Reject(`${value.to} is no address`)
      // A job can run twice. With its `runId`, a mail service drops the second mail.
      await deliver(value, { idempotencyKey: runId, signal })
    },
    { concurrency: 20, timeoutMs: 60_000 },
  )

  return {
    signedUp: to =>
      emails.sendMany([
        { value: { to, subject: 'Welcome' } },
        { value: { to, subject: 'Please confirm your address' }, id: `remind-${to}`, delay: '3d' },
      ]),
    confirmed: to => emails.cancel(`remind-${to}`),
    stop: () => connection.close(),
  }
}
