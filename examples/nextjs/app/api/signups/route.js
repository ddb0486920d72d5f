import { emails } from '../../../lib/emails.js'

export async function POST(request) {
  const signup = await request.json().catch(() => null)
  if (typeof signup?.email !== 'string')
    return Response.json({ error: 'expected JSON such as {"email":"ada@example.com"}' }, { status: 400 })
  const job = await emails().add('welcome', { to: signup.email })
  return Response.json({ jobId: job.id }, { status: 202 })
}
