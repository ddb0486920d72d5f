import { FatalError } from 'dmq-wire/base/errors'
import { certificatesIn } from 'dmq-wire/io/tls/certificate-set'
import { readTlsFolder } from 'dmq-wire/io/tls/certificates'
import { namesOf } from '../../shared/io/tls/peer.ts'
import { namesNode } from '../../shared/security/certificate-names.ts'
import type { StorageSlot } from './storage-slots.ts'

/** Refuses a certificate that was made for fewer storage nodes. The further ones would end at every start, while the server goes on. */
export function refuseUnnamedNodes(tlsDir: string, slots: readonly StorageSlot[]): void {
  const { cert } = readTlsFolder(tlsDir)
  const names = namesOf(certificatesIn(cert)[0]!)
  const unnamed = slots.filter(({ id }) => !namesNode(names, 'storage', id)).map(({ id }) => id)
  if (unnamed.length > 0)
    throw new FatalError(
      `${cert.from} does not name storage node ${unnamed.join(', ')}. Repeat dmq cert create with --storage-nodes ${slots.at(-1)!.index + 1}, and copy tls.crt here`,
    )
}
