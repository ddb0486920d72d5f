// The usual disks of macOS and Windows ignore case, and Windows takes some names for devices.

const DEVICE = /^(con|prn|aux|nul|com\d|lpt\d)(?=\.|$)/i

/** Returns a name that Windows does not take for a device, as it does `nul` and `nul.txt`. All other names stay. */
export function withoutDeviceName(name: string): string {
  return name.replace(DEVICE, '$&~')
}

/** Returns what all names have in common that are one file on some disk. Windows drops the dots at the end of a name. */
export function fileIdentity(name: string): string {
  return name.toLowerCase().replace(/\.+$/, '')
}
