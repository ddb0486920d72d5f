/** Events that a storage node reports to its log; `server/` gives each a line. */
export type BrokerEvents = {
  controllerFound(event: { controllerId: number; url: string; term: number }): void
  /** No node names a controller that this node can follow. Reported once for each reason. */
  controllerMissing(event: { reason: string }): void
  controllerLost(event: { url: string; reason: string }): void
  registered(event: { brokerId: number; brokerEpoch: number }): void
  /** The data directory is a copy from before the last process served. */
  diskWentBack(event: { brokerId: number }): void
  /** The data directory is not the one on which this broker has its replicas. */
  diskMissing(event: { brokerId: number; replicas: number }): void
  registrationRefused(event: { code: string; message: string }): void
  /** The node works by REST instead. */
  sessionRefused(event: { url: string; reason: string }): void
  /** The controller has another cluster key. `takesPart`: it had this node's key before, and the node goes on by REST. */
  keyOther(event: { url: string; takesPart: boolean }): void
  keySame(event: { url: string }): void
  /** Other nodes lead while the disk hangs. */
  diskHangs(event: { hangs: boolean }): void
  status(event: { brokerId: number; status: string }): void
  paired(event: { metadataServiceId: number; before: number | null }): void
  metadata(event: { version: number; by: 'push' | 'pull' | 'snapshot' | 'disk' }): void
  metadataRefused(event: { reason: string }): void
  /** This node's metadata is not what the cluster has at the same version. */
  diverged(event: { version: number }): void
  copyDamaged(event: { reason: string }): void
  /** The system does not let this node read its copy. */
  copyNotRead(event: { reason: string }): void
  copyNotSaved(event: { reason: string }): void
}
