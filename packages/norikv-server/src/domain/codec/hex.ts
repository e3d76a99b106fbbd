// Client IDs are held as hex strings, so that they can be Map keys.

/** Two lower-case hex digits per byte. A string that is built by concatenation would keep its pieces in memory. */
export const toHex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

/** The bytes of an even number of hex digits. */
export const hexToBytes = (text: string): Uint8Array => Buffer.from(text, 'hex');
