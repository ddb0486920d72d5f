// The id of a clone is a UUID of version 8, made from a hash. That of a cluster which was founded has version 4.

export function cloneIdFrom(hexDigest: string): string {
  return hexDigest.replace(/^(.{8})(.{4}).(.{3}).(.{3})(.{12}).*/, '$1-$2-8$3-a$4-$5')
}

export function isCloneId(clusterId: string): boolean {
  return /^.{8}-.{4}-8.{3}-a/.test(clusterId)
}
