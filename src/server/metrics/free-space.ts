import type { Exposition } from '../../shared/base/exposition.ts'
import type { FreeSpaceWatch } from '../../shared/io/free-space-watch.ts'

/** Metrics of the space on the disk of the log. */
export function freeSpaceMetrics(
  exposition: Exposition,
  freeSpace: Pick<FreeSpaceWatch, 'freeBytes' | 'isLow'>,
): void {
  exposition.gauge(
    { name: 'dmq_disk_free_bytes', help: 'Room on the disk of the data directory, as of the last second.' },
    () => freeSpace.freeBytes,
  )
  exposition.gauge(
    { name: 'dmq_disk_low', help: '1: less is free than log.min-free-bytes; the controller refuses writes.' },
    () => Number(freeSpace.isLow),
  )
}
