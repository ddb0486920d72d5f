// Events in Avro, framed as the serializers of a schema registry do it.

export type Upload = { readonly n: number; readonly tenant: string; readonly type: string }

const SCHEMA = {
  type: 'record',
  name: 'Upload',
  fields: [
    { name: 'n', type: 'int' },
    { name: 'tenant', type: 'string' },
    { name: 'type', type: 'string' },
  ],
}

/** Resolves with the id of the schema. */
export async function registerUploads(registryUrl: string, topic: string): Promise<number> {
  const response = await fetch(`${registryUrl}/subjects/${topic}-value/versions`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ schema: JSON.stringify(SCHEMA) }),
  })
  if (!response.ok) throw new Error(await response.text())
  return ((await response.json()) as { id: number }).id
}

export function avroOf(schemaId: number, { n, tenant, type }: Upload): Buffer {
  const groups = (rest: number): number[] =>
    rest < 128 ? [rest] : [(rest % 128) + 128, ...groups(rest >> 7)]
  const text = (one: string): number[] => [...groups(2 * Buffer.byteLength(one)), ...Buffer.from(one)]
  const bytes = Buffer.from([0, 0, 0, 0, 0, ...groups(2 * n), ...text(tenant), ...text(type)])
  bytes.writeInt32BE(schemaId, 1)
  return bytes
}
