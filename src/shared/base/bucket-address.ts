/** Null: `end` is no bucket with a prefix. The prefix is empty, or ends with a slash. */
export function parseBucket(end: string): { readonly bucket: string; readonly prefix: string } | null {
  const [, bucket, path = ''] = /^s3:\/\/([a-z\d][\w.-]{1,253}[a-z\d])(?:\/(.*))?$/is.exec(end.trim()) ?? []
  const folders = path.split('/').filter(folder => folder !== '')
  if (bucket === undefined || folders.some(folder => /^\.\.?$/.test(folder))) return null
  return { bucket, prefix: folders.map(folder => `${folder}/`).join('') }
}
