import * as io from 'nori-io';
import * as memory from 'nori-io/memory';
import { expect, test } from 'vitest';

test('the package exports exactly this', () => {
  expect(Object.keys(io).sort()).toEqual([
    'COMPRESSION_BYTES_MAX',
    'IoError',
    'Keyring',
    'PLAINTEXT',
    'ReadThreads',
    'VARINT_BYTES_MAX',
    'VarintCursor',
    'baseFileSystem',
    'bytesByKey',
    'cipherInPlace',
    'closeZlibGate',
    'codecFor',
    'compressWithSize',
    'correctByte',
    'crc32c',
    'decompressWithSize',
    'encryptedFileSystem',
    'fileKey',
    'generateEncryptionKey',
    'isBytes',
    'isTaken',
    'keyIdInHeader',
    'keyMissing',
    'nodeFileSystem',
    'parentOf',
    'readU32LE',
    'readU64LE',
    'readVarint',
    'rekeyFile',
    'requireKeys',
    'selectFileSystem',
    'syncParents',
    'systemClock',
    'useZlibGate',
    'varintSize',
    'waitForLock',
    'withCorrectedHeaders',
    'writeU32LE',
    'writeU64LE',
    'writeVarint',
  ]);
  expect(Object.keys(memory).sort()).toEqual(['KeyStreamRecorder', 'MEMORY_PAGE_BYTES', 'MemoryFileSystem']);
});
