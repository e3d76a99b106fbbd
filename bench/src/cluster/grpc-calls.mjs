// A minimal unary gRPC client on node:http2. It sends the same bytes as a generated client with less overhead, so that
// the benchmark measures the node.
import { connect } from 'node:http2';

const PREFIX_BYTES = 5;

/** Encodes a protobuf `bytes` field. */
const field = (number, data) => {
  const length = [];
  let rest = data.length;
  for (; rest > 127; rest >>>= 7) length.push((rest & 127) | 128);
  return [Buffer.from([(number << 3) | 2, ...length, rest]), data];
};

const framed = (fields) => {
  const message = Buffer.concat(fields);
  const prefix = Buffer.alloc(PREFIX_BYTES);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
};

const ask = (session, method, request) =>
  new Promise((resolve, reject) => {
    const stream = session.request({
      ':method': 'POST',
      ':path': `/norikv.v1.Kv/${method}`,
      'content-type': 'application/grpc',
      te: 'trailers',
    });
    const chunks = [];
    let end = {};
    const keep = (headers) => {
      end = headers;
    };
    stream.on('response', keep).on('trailers', keep).on('error', reject);
    stream.on('data', (chunk) => chunks.push(chunk));
    stream.on('close', () => {
      if (end['grpc-status'] === '0') resolve(Buffer.concat(chunks).subarray(PREFIX_BYTES));
      else reject(new Error(`${method}: ${end['grpc-message'] ?? 'no response'}`));
    });
    stream.end(request);
  });

/** One connection to the first of `endpoints`. */
export const connectGrpc = async ({ endpoints }) => {
  const session = connect(`http://${endpoints[0]}`);
  return {
    keyForm: (text) => Buffer.from(text),
    put: (key, value) => ask(session, 'Put', framed([...field(1, key), ...field(2, value)])),
    get: async (key) => {
      const answer = await ask(session, 'Get', framed(field(1, key)));
      // The response for a missing key is empty.
      return answer.length > 0 ? answer : undefined;
    },
    close: () => session.destroy(),
  };
};
