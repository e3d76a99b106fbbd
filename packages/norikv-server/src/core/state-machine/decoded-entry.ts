// Decodes a data group's log entry (docs/formats/log-entry.md).
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { type Command, decodeCommands, decodeEntryFormat, type EntryFormat } from '../../domain/kv/command.js';
import type { EntryPosition } from '../../ports/replicated-log.js';

export interface DecodedEntry {
  readonly position: EntryPosition;
  readonly timeMs: number;
  readonly format: EntryFormat;
  readonly commands: readonly Command[];
  /** The size of the encoded entry. */
  readonly bytes: number;
}

/**
 * Keys and values are views of `data`.
 * @throws RangeError if it is not an entry
 */
export const decodeEntry = (position: EntryPosition, data: Uint8Array): DecodedEntry => {
  const from = new ByteReader(data);
  const timeMs = from.varint();
  return { position, timeMs, format: decodeEntryFormat(from), commands: decodeCommands(from), bytes: data.length };
};
