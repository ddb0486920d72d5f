import { createInterface } from 'node:readline'

export function printEvent(event: object): void {
  process.stdout.write(`${JSON.stringify(event)}\n`)
}

/** Serves the protocol of `foreign-client.ts`: answers each call before it takes the next one. */
export async function serve(
  abilities: Readonly<Record<string, (call: any) => Promise<unknown>>>,
): Promise<void> {
  for await (const line of createInterface({ input: process.stdin })) {
    const { do: ability, ...call } = JSON.parse(line)
    try {
      printEvent({ result: (await abilities[ability]!(call)) ?? null })
    } catch (error) {
      printEvent({ failure: String(error) })
    }
  }
}
