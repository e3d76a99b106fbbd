// Client IDs are held as hex strings, so that they can be Map keys.

const DIGITS = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

/** Two lower-case hex digits per byte. */
export const toHex = (bytes: Uint8Array): string => {
  let text = '';
  for (const byte of bytes) text += DIGITS[byte];
  return text;
};

/** The bytes of an even number of hex digits. */
export const hexToBytes = (text: string): Uint8Array => Buffer.from(text, 'hex');
