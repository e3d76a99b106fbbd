// Keys and values in JSON, alike on the command line and over HTTP: text where the bytes are some, else base64 under a name that says so.
import { isUtf8 } from 'node:buffer';

/** Bytes as a JSON field: `{ key: 'text' }`, or `{ keyBase64: '…' }` for bytes that are no UTF-8. */
export const bytesField = (name: string, bytes: Uint8Array): Record<string, string> =>
  isUtf8(bytes)
    ? { [name]: Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('utf8') }
    : { [`${name}Base64`]: Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('base64') };
