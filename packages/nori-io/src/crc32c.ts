// CRC-32C (Castagnoli, reflected polynomial 0x82F63B78), as in iSCSI and ext4: crc32c("123456789") = 0xE3069283.
//
// Short inputs use slicing-by-16 tables (Kounavis & Berry, 2005). Long inputs are folded in WebAssembly (crc32c.wat)
// if it is available. Nanoseconds per call on 2 cores (AMD EPYC), Node 20, with hash-wasm for comparison:
//
//   bytes          16    100    256    512   1024   4096   65536
//   by tables      26    157    380    760   1520   6100   97000
//   folded          –      –    250    300    350    690   10000
//   hash-wasm       –    440      –    650    910   2390   33000
import { FOLDED_BYTES_MIN, type Folding, makeFolding } from './crc32c-folding.js';
import { readU32LE, writeU32LE } from './fixed.js';
import { IoError } from './io-error.js';

const POLYNOMIAL = 0x82f63b78;
const SLICES = 16;
const SLICE_ENTRIES = 256;
const TABLE = buildTable();
/** Created for the first long input. `null` if WebAssembly is unavailable. */
let folding: Folding | null | undefined;

/**
 * Returns the CRC-32C of `bytes[start, end)` as an unsigned 32-bit number. `seed` is the checksum of the preceding
 * data: `crc32c(ab) === crc32c(b, 0, b.length, crc32c(a))`.
 * @throws IoError `IO_INVALID_ARGUMENT` if the range is outside `bytes`
 */
export function crc32c(bytes: Uint8Array, start = 0, end = bytes.length, seed = 0): number {
  if (!(start >= 0 && end <= bytes.length)) throw outside(bytes, start, end);
  if (end - start >= FOLDED_BYTES_MIN) {
    if (folding === undefined) folding = makeFolding(TABLE.subarray(0, 8 * SLICE_ENTRIES)) ?? null;
    if (folding !== null) return ~folding(bytes, start, end, ~seed) >>> 0;
  }
  return byTables(bytes, start, end, ~seed);
}

function outside(bytes: Uint8Array, start: number, end: number): IoError {
  const message = `Cannot compute a checksum from ${String(start)} to ${String(end)} of ${bytes.length} bytes`;
  return new IoError('IO_INVALID_ARGUMENT', message, { path: '' });
}

function byTables(bytes: Uint8Array, start: number, end: number, state: number): number {
  const table = TABLE;
  let crc = state;
  let at = start;
  for (const stop = end - 15; at < stop; at += 16) {
    crc ^= bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
    crc =
      table[3840 + (crc & 255)]! ^
      table[3584 + ((crc >>> 8) & 255)]! ^
      table[3328 + ((crc >>> 16) & 255)]! ^
      table[3072 + (crc >>> 24)]! ^
      table[2816 + bytes[at + 4]!]! ^
      table[2560 + bytes[at + 5]!]! ^
      table[2304 + bytes[at + 6]!]! ^
      table[2048 + bytes[at + 7]!]! ^
      table[1792 + bytes[at + 8]!]! ^
      table[1536 + bytes[at + 9]!]! ^
      table[1280 + bytes[at + 10]!]! ^
      table[1024 + bytes[at + 11]!]! ^
      table[768 + bytes[at + 12]!]! ^
      table[512 + bytes[at + 13]!]! ^
      table[256 + bytes[at + 14]!]! ^
      table[bytes[at + 15]!]!;
  }
  for (; at < end; at++) crc = (crc >>> 8) ^ table[(crc ^ bytes[at]!) & 255]!;
  return ~crc >>> 0;
}

function buildTable(): Int32Array {
  const table = new Int32Array(SLICES * SLICE_ENTRIES);
  for (let byte = 0; byte < SLICE_ENTRIES; byte++) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1;
    table[byte] = crc;
  }
  for (let at = SLICE_ENTRIES; at < table.length; at++) {
    const previous = table[at - SLICE_ENTRIES]!;
    table[at] = (previous >>> 8) ^ table[previous & 255]!;
  }
  return table;
}

/**
 * Corrects one damaged byte, in place, in `length` bytes and the little-endian CRC-32C that follows them. Returns
 * whether the checksum then matches. Wider damage is mistaken for one byte with a probability of `length / 2^24`, so
 * use it only for short records that something else confirms.
 */
export function correctByte(bytes: Uint8Array, length: number): boolean {
  const computed = crc32c(bytes, 0, length);
  let syndrome = (computed ^ readU32LE(bytes, length)) >>> 0;
  if ([0, 8, 16, 24].some((shift) => (syndrome & ~(0xff << shift)) === 0)) {
    writeU32LE(bytes, length, computed);
    return true;
  }
  // Run the CRC's register backwards. At the damaged byte, it holds just that byte's error.
  for (let at = length - 1; at >= 0; at--) {
    for (let bit = 0; bit < 8; bit++) {
      syndrome = (syndrome >>> 31 ? ((syndrome ^ POLYNOMIAL) << 1) | 1 : syndrome << 1) >>> 0;
    }
    if (syndrome > 0xff) continue;
    bytes[at]! ^= syndrome;
    return true;
  }
  return false;
}
