// gRPC-web as text, which clients of grpc's own generator speak unless told otherwise: the binary protocol in base64, both ways. Connect speaks
// the binary one only.
import type { UniversalServerRequest, UniversalServerResponse } from '@connectrpc/connect/protocol';

const TEXT = /^application\/grpc-web-text/i;
const BINARY = 'application/grpc-web';

/** Decodes base64 that comes in chunks, each cut anywhere. What was encoded in pieces has padding in its middle. */
async function* decode(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let rest = '';
  for await (const chunk of body) {
    const text = rest + Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length).toString('latin1');
    const whole = text.length - (text.length % 4);
    rest = text.slice(whole);
    for (const [piece] of text.slice(0, whole).matchAll(/[^=]+=*/g)) yield new Uint8Array(Buffer.from(piece, 'base64'));
  }
}

async function* encode(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const { buffer, byteOffset, length } of body) {
    yield new Uint8Array(Buffer.from(Buffer.from(buffer, byteOffset, length).toString('base64'), 'latin1'));
  }
}

/**
 * If `request` is text, makes it binary.
 *
 * @returns what makes its answer text; undefined: the request was not
 */
export const readAsText = (
  request: UniversalServerRequest,
):
  | { request: UniversalServerRequest; answer: (response: UniversalServerResponse) => UniversalServerResponse }
  | undefined => {
  const type = request.header.get('content-type') ?? '';
  if (!TEXT.test(type)) return undefined;
  request.header.set('content-type', type.replace(TEXT, BINARY));
  return {
    request: { ...request, body: decode(request.body as AsyncIterable<Uint8Array>) },
    answer: (response) => {
      const header = new Headers(response.header);
      header.set('content-type', (header.get('content-type') ?? BINARY).replace(BINARY, `${BINARY}-text`));
      return { ...response, header, ...(response.body === undefined ? {} : { body: encode(response.body) }) };
    },
  };
};
