// Short-lived bytes from Node's pool. A small buffer of its own costs more than encoding a message into it. Each of
// these keeps a slab of the pool alive, so nothing may hold one for long.

/** The content is arbitrary. Not a `Buffer`, so that the code which uses it sees one class. */
export const pooledBytes = (length: number): Uint8Array => {
  const { buffer, byteOffset } = Buffer.allocUnsafe(length);
  return new Uint8Array(buffer, byteOffset, length);
};

export const pooledCopy = (bytes: Uint8Array): Uint8Array => {
  const copy = pooledBytes(bytes.length);
  copy.set(bytes);
  return copy;
};
