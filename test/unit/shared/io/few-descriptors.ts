// A process that opens files until it has no file descriptors left, and then uses its disk. Prints the results.
import fs from 'node:fs'
import { join } from 'node:path'
import { nodeDisk } from '../../../../src/shared/io/node-disk.ts'

const folder = process.argv[2]!
nodeDisk.makeFolder(join(folder, 'a'))
nodeDisk.syncFolder(folder)
try {
  for (;;) fs.openSync('/dev/null', 'r')
} catch (error) {
  console.log((error as NodeJS.ErrnoException).code)
}
nodeDisk.replaceFile(join(folder, 'file'), Buffer.from('content'))
const segment = nodeDisk.open(join(folder, 'segment'), 'create')
await segment.writeDurably(Buffer.from('content'), 0)
segment.close()
console.log('written')
