// A node of release 0.6 refuses the settings of a queue that came later, and says only that it does not know the field.

/** For each such setting, the values that ask for nothing which that node lacks. */
const NEWER_SETTINGS: Readonly<Record<string, readonly unknown[]>> = {
  direct: [false, 'ifNew'],
  fair: [false],
  ratePerKey: [''],
  maxJobsPerKey: [0],
  jobBytesMax: [],
}

type Refusal = { readonly code: string; readonly message: string }

/** `what` ends with its verb. */
export function needsUpgrade(what: string): string {
  return `${what} nodes of a release after 0.6, and the cluster has older ones. Upgrade all nodes, then run: dmq features upgrade`
}

/** Sends settings, and again without those that an older node can do without. For any other it throws what `tooOld` returns. */
export async function sendSettings<Body extends object, Answer>(
  body: Body,
  send: (body: Body) => Promise<Answer>,
  tooOld: (message: string, refusal: unknown) => Error,
): Promise<Answer> {
  try {
    return await send(body)
  } catch (error) {
    const { code, message } = error as Refusal
    // A node of 0.7 lacks only this field, and guesses.
    if (code === 'INVALID_REQUEST' && message.includes('unknown field "isBullmq"'))
      return sendSettings({ ...body, isBullmq: undefined }, send, tooOld)
    const given = Object.entries(body).filter(
      ([name, value]) => value !== undefined && name in NEWER_SETTINGS,
    )
    if (code !== 'INVALID_REQUEST' || !given.some(([name]) => message.includes(`unknown field "${name}"`)))
      throw error
    const needed = given
      .filter(([name, value]) => !NEWER_SETTINGS[name]!.includes(value))
      .map(([name]) => name)
    if (needed.length === 0)
      return send({
        ...body,
        isBullmq: undefined,
        ...Object.fromEntries(given.map(([name]) => [name, undefined])),
      })
    const what =
      needed.length === 1 ? `the setting ${needed[0]} needs` : `the settings ${needed.join(', ')} need`
    throw tooOld(needsUpgrade(what), error)
  }
}
