// Adapts grpc-web-text, the base64 variant that generated gRPC-web clients use by default, to the binary variant that
// Connect supports.
import type { UniversalServerRequest, UniversalServerResponse } from '@connectrpc/connect/protocol';

const TEXT = /^application\/grpc-web-text/i;
const BINARY = 'application/grpc-web';

/** Decodes base64 from arbitrarily split chunks. Input that was encoded in pieces has padding in the middle. */
async function* decode(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let rest = '';
  for await (const chunk of body) {
    const text = rest + Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length).toString('latin1');
    const whole = text.length - (text.length % 4);
    rest = text.slice(whole);
    const pieces = text.slice(0, whole).match(/[^=]+=*/g) ?? [];
    yield new Uint8Array(Buffer.concat(pieces.map((piece) => Buffer.from(piece, 'base64'))));
  }
}

async function* encode(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const { buffer, byteOffset, length } of body) {
    yield new Uint8Array(Buffer.from(Buffer.from(buffer, byteOffset, length).toString('base64'), 'latin1'));
  }
}

/**
 * Converts a text request to binary, and returns it with a function that converts the response to text. Returns
 * undefined for any other request.
 */
export const readAsText = (
  request: UniversalServerRequest,
):
  | { request: UniversalServerRequest; encodeResponse: (response: UniversalServerResponse) => UniversalServerResponse }
  | undefined => {
  const type = request.header.get('content-type') ?? '';
  if (!TEXT.test(type)) return undefined;
  request.header.set('content-type', type.replace(TEXT, BINARY));
  return {
    request: { ...request, body: decode(request.body as AsyncIterable<Uint8Array>) },
    encodeResponse: (response) => {
      const header = new Headers(response.header);
      header.set('content-type', (header.get('content-type') ?? BINARY).replace(BINARY, `${BINARY}-text`));
      return { ...response, header, ...(response.body === undefined ? {} : { body: encode(response.body) }) };
    },
  };
};
