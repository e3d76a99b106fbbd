// Writes POSIX ustar archives: a 512-byte header before each file, with contents padded to whole blocks.
//
//   0 name 100 | 100 mode 8 | 108 uid 8 | 116 gid 8 | 124 size 12 | 136 mtime 12 | 148 checksum 8 | 156 type 1
//   257 "ustar\0" "00" | 345 prefix 155
import { Buffer } from 'node:buffer';

const BLOCK_BYTES = 512;
const NAME_BYTES_MAX = 100;
const PREFIX_BYTES_MAX = 155;

export interface TarFile {
  /** Separated by `/`; at most 100 bytes. */
  readonly path: string;
  readonly content: string | Uint8Array;
}

/**
 * @param folder the top-level folder; at most 155 bytes
 * @param timeMs the modification time of all files
 */
export const tarOf = (folder: string, files: readonly TarFile[], timeMs: number): Uint8Array => {
  const blocks: Uint8Array[] = [];
  for (const { path, content } of files) {
    const bytes = Buffer.from(content);
    blocks.push(header(folder, path, bytes.length, timeMs), bytes, Buffer.alloc(-bytes.length & (BLOCK_BYTES - 1)));
  }
  // Two empty blocks end the archive.
  return Buffer.concat([...blocks, Buffer.alloc(2 * BLOCK_BYTES)]);
};

const header = (folder: string, path: string, size: number, timeMs: number): Uint8Array => {
  if (Buffer.byteLength(path) > NAME_BYTES_MAX || Buffer.byteLength(folder) > PREFIX_BYTES_MAX) {
    throw new RangeError(`The path ${folder}/${path} is too long for an archive.`);
  }
  const block = Buffer.alloc(BLOCK_BYTES);
  const octal = (value: number, at: number, length: number): void => {
    block.write(value.toString(8).padStart(length - 1, '0'), at);
  };
  block.write(path, 0);
  octal(0o600, 100, 8);
  octal(0, 108, 8);
  octal(0, 116, 8);
  octal(size, 124, 12);
  octal(Math.floor(timeMs / 1000), 136, 12);
  block.write('0', 156);
  block.write('ustar\0' + '00', 257, 'latin1');
  block.write(folder, 345);
  // The checksum is computed with spaces in its own field.
  block.fill(' ', 148, 156);
  octal(
    block.reduce((sum, byte) => sum + byte, 0),
    148,
    7,
  );
  block[154] = 0;
  return block;
};
