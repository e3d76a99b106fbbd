// For users.
export { builtinModule } from './builtin-module.js';
export type { Clock, TimerHandle } from './clock.js';
// For storage libraries.
export {
  COMPRESSION_BYTES_MAX,
  type Codec,
  type Compression,
  codecFor,
  compressWithSize,
  decompressWithSize,
} from './compression.js';
export { correctByte, crc32c } from './crc32c.js';
export { cipherInPlace, type StreamCipher } from './encryption/cipher-output.js';
export { baseFileSystem, encryptedFileSystem, withCorrectedHeaders } from './encryption/encrypted-file-system.js';
export { keyIdInHeader } from './encryption/header.js';
export {
  type BytesByKeyOptions,
  bytesByKey,
  type FileKey,
  fileKey,
  rekeyFile,
  requireKeys,
} from './encryption/key-usage.js';
export {
  type EncryptionKey,
  type EncryptionKeys,
  generateEncryptionKey,
  Keyring,
  keyMissing,
  PLAINTEXT,
  type SecretKeyObject,
} from './encryption/keyring.js';
export { selectFileSystem } from './encryption/options.js';
export type * from './file-system.js';
export { readU32LE, readU64LE, writeU32LE, writeU64LE } from './fixed.js';
export { IoError, type IoErrorCode, type IoErrorDetails } from './io-error.js';
export { isBytes, isTaken } from './is-bytes.js';
export { waitForLock } from './lock/wait-for-lock.js';
export type { LockHolder } from './lock-holder.js';
export { nodeFileSystem } from './node-file-system.js';
export { parentOf, syncParents } from './parent-directories.js';
export { ReadThreads } from './read-threads.js';
export { systemClock } from './system-clock.js';
export { readVarint, VARINT_BYTES_MAX, VarintCursor, type VarintProblem, varintSize, writeVarint } from './varint.js';
export { closeZlibGate, useZlibGate } from './zlib-gate.js';
