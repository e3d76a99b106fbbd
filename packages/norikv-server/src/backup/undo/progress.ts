// How far a stored plan has got with one key, and its encoding (docs/formats/undo-plan.md).
import type { ByteReader } from '../../domain/codec/byte-reader.js';
import type { ByteWriter } from '../../domain/codec/byte-writer.js';
import type { Version } from '../../domain/kv/version.js';

/** `key` or `part`: a write in the other direction may have followed. A `part` is one of several requests for a set. */
const DOUBTS = ['no', 'key', 'part'] as const;

export interface Progress {
  readonly key: Uint8Array;
  readonly isUndone: boolean;
  readonly doubt: (typeof DOUBTS)[number];
  /** Undefined: the key is absent. */
  readonly version: Version | undefined;
}

export const writeProgress = ({ key, isUndone, doubt, version }: Progress, to: ByteWriter): void => {
  to.blob(key);
  to.u8(Number(isUndone));
  to.u8(DOUBTS.indexOf(doubt));
  to.u8(Number(version !== undefined));
  if (version === undefined) return;
  to.varint(version.term);
  to.varint(version.index);
};

export const readProgress = (from: ByteReader): Progress => ({
  key: from.blob(),
  isUndone: from.u8() === 1,
  doubt: DOUBTS[from.u8()]!,
  version: from.u8() === 0 ? undefined : { term: from.varint(), index: from.varint() },
});
