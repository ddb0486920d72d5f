// A node that starts under another address has either moved, or runs on a copy of its disk. If its original still answers at the
// former address, it is a copy. The original refuses it anyway; but a copy that ran would send its own clients to the original.

import { join } from 'node:path'
import { FatalError } from 'dmq-wire/base/errors'
import { withoutScheme } from 'dmq-wire/base/node-address'
import { CertificateSet } from 'dmq-wire/io/tls/certificate-set'
import { Certificates, readTlsFolder } from 'dmq-wire/io/tls/certificates'
import { callNode } from 'dmq-wire/rest/client/call'
import { type ClusterKey, proverOf } from '../shared/io/cluster-key.ts'
import { HttpClient } from '../shared/io/http-client.ts'
import { nodeClock } from '../shared/io/node-clock.ts'
import { nodeDisk } from '../shared/io/node-disk.ts'
import { type Dial, nodeDialer } from '../shared/io/tls/node-dialer.ts'
import * as routes from '../shared/protocol/rest/routes.ts'
import { namesNode } from '../shared/security/certificate-names.ts'
import { claimsOf } from '../shared/security/node-claim.ts'
import { readIdentity } from './identity.ts'
import { clusterOfStorageNode } from './machine/held-records.ts'
import type { NodeSetup } from './node-setup.ts'

/** The file in a data directory that has the address of the node's last start. */
export const ADDRESS_FILE = 'address'
const TIMEOUT_MS = 2_000

type Credentials = { readonly key: ClusterKey; readonly tlsDir: string | null }

/** Throws {@link FatalError} if this node is a copy of one that runs. Otherwise notes its address for the next start. */
export async function claimAddress({ self, folder, key }: NodeSetup, tlsDir: string | null): Promise<void> {
  const path = join(folder, ADDRESS_FILE)
  const formerUrl = nodeDisk.exists(path) ? nodeDisk.readFile(path).toString().trim() : null
  if (formerUrl === self.url) return
  if (formerUrl !== null) await refuseCopy(folder, formerUrl, { key, tlsDir })
  try {
    nodeDisk.replaceFile(path, Buffer.from(`${self.url}\n`))
  } catch {
    // A node with a full disk must start, so that its topics can be deleted.
  }
}

/** Throws {@link FatalError} if the node of this data directory runs at the address that it had. */
export async function refuseCopy(
  folder: string,
  formerUrl: string,
  { key, tlsDir }: Credentials,
): Promise<void> {
  const identityFile = join(folder, 'identity.json')
  if (!nodeDisk.exists(identityFile)) return
  const { kind, nodeId, directoryUuid } = readIdentity(nodeDisk, identityFile)
  const http = new HttpClient({ dial: dialerOf(tlsDir), identify: claimsOf({ kind, id: nodeId }, key) })
  const node = { http, url: formerUrl, timeoutMs: TIMEOUT_MS }
  const asking =
    kind === 'metadata'
      ? callNode({ ...node, prove: proverOf(key, nodeClock) }, routes.describeQuorum).then(
          found => found.directoryUuid === directoryUuid,
        )
      : callNode(node, routes.storageStatus, { query: { partitions: false } }).then(
          found =>
            found.brokerId === nodeId &&
            found.clusterId !== null &&
            found.clusterId === clusterOfStorageNode(folder),
        )
  // A node that refuses this one's key or certificate can neither harm it nor be harmed.
  const isRunning = await asking.catch(() => false).finally(() => http.close())
  if (isRunning)
    throw new FatalError(
      `${folder} is a copy: ${kind} node ${nodeId} of its cluster still runs at ${withoutScheme(formerUrl)}. ` +
        'To run the copy beside the original, give it a cluster id of its own with dmq clone. To move the node, stop the original first',
    )
}

function dialerOf(tlsDir: string | null): Dial | null {
  if (tlsDir === null) return null
  return nodeDialer({
    certificates: new Certificates(
      () => readTlsFolder(tlsDir),
      files => new CertificateSet(files, nodeClock.epoch(), true),
    ),
    isExpected: (names, { kind, id }) => namesNode(names, kind, id),
    mayBePlain: () => true,
  })
}
