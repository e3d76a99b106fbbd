// Encoding helpers shared by metrics, spans and logs.
import type { ProtobufWriter } from './protobuf-writer.js';

export const nanoseconds = (ms: number): bigint => BigInt(Math.round(ms * 1000)) * 1000n;

export const fromHex = (text: string): Uint8Array =>
  Uint8Array.from({ length: text.length / 2 }, (_, i) => Number.parseInt(text.slice(2 * i, 2 * i + 2), 16));

/** Repeated `KeyValue`s. */
export const writeAttributes = (
  to: ProtobufWriter,
  field: number,
  pairs: readonly (readonly [string, string | number | boolean])[],
): void => {
  for (const [key, value] of pairs) {
    to.message(field, (attribute) => {
      attribute.text(1, key);
      attribute.message(2, (any) => {
        if (typeof value === 'string') any.text(1, value);
        else if (typeof value === 'boolean') any.varint(2, Number(value));
        else any.double(4, value);
      });
    });
  }
};
