/** False for a part of a larger buffer, as small ones are of Node's pool. */
export function ownsMemory(bytes: Uint8Array): boolean {
  return bytes.byteLength === bytes.buffer.byteLength
}

/** Frees a buffer now, and leaves it empty. Otherwise only a full garbage collection frees one that has lived for a while. */
export function free(bytes: Uint8Array): void {
  if (ownsMemory(bytes) && bytes.byteLength > 0) (bytes.buffer as ArrayBuffer).transfer(0)
}
