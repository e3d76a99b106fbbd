// The response to a `readClock` peer call (docs/formats/peer-call.md).
import { ByteReader } from '../codec/byte-reader.js';
import { ByteWriter } from '../codec/byte-writer.js';

/** What a node knows of the time, in milliseconds since the epoch. */
export interface ClockReading {
  /** Its own wall clock. */
  readonly wallMs: number;
  /** The cluster's time. Undefined: the node has not confirmed it. */
  readonly confirmedMs: number | undefined;
}

const whole = (ms: number): number => Math.max(0, Math.round(ms));

export const encodeClockReading = ({ wallMs, confirmedMs }: ClockReading): Uint8Array => {
  const to = new ByteWriter(32);
  to.varint(whole(wallMs));
  to.varint(whole(confirmedMs ?? 0));
  return to.view();
};

/** Ignores trailing bytes, which later versions may add. @throws RangeError if the bytes are not a reading */
export const decodeClockReading = (bytes: Uint8Array): ClockReading => {
  const from = new ByteReader(bytes);
  return { wallMs: from.varint(), confirmedMs: from.varint() || undefined };
};
