// What the client port tells its callers about the node's quorum and role.
import { create, fromBinary } from '@bufbuild/protobuf';
import { until } from 'nori-testkit';
import {
  decodeWatchResponse,
  encodeWatchResponse,
  NodeRole,
  OPERATION_KIND,
  QUORUM_HEADER,
  QUORUM_NOTICES_HEADER,
  ResultFrameDecoder,
  ResultFrameSchema,
  ROLE_NOTICES_HEADER,
  WatchResponseSchema,
} from 'norikv-protocol';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { framedNotice } from '../../../src/adapters/rpc/notices.js';
import { PipelineClient, utf8 } from '../support/pipeline-client.js';
import { startClientPort } from '../support/ports.js';

const ORIGIN = 'https://app.example';
const PUT = { kinds: new Uint8Array([OPERATION_KIND.put]), keys: [utf8('k')], values: [utf8('v')] };

let server: Awaited<ReturnType<typeof startClientPort>>;

beforeEach(async () => {
  server = await startClientPort({}, undefined, [ORIGIN]);
});

afterEach(() => server.transport.close());

const open = (headers) => {
  const client = new PipelineClient(server.url, undefined, headers);
  onTestFinished(() => client.destroy());
  return client;
};
const notices = ({ frames }) => frames.map(({ noQuorum }) => noQuorum);
const check = () =>
  fetch(`${server.url}/grpc.health.v1.Health/Check`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', origin: ORIGIN },
    body: '{}',
  });

test.each([
  ['plain gRPC', {}],
  ['connect-node', { 'grpc-encoding': 'gzip' }],
])('a pipeline that asks gets the state and each change, and keeps its operations: %s', async (_name, headers) => {
  server.node.holding = true;
  const [asking, other] = [open({ ...headers, [QUORUM_NOTICES_HEADER]: '1' }), open(headers)];
  for (const client of [asking, other]) client.send(PUT);
  await until(() => server.node.heldWrites === 2);
  server.quorum.set(true);
  const late = open({ ...headers, [QUORUM_NOTICES_HEADER]: '1' });
  await until(() => late.frames.length > 0);
  server.quorum.set(false);
  server.node.release();
  await Promise.all([asking.answered(1), other.answered(1), until(() => late.frames.length > 1)]);
  expect([asking, other, late].map(notices)).toEqual([[false, true, false, undefined], [undefined], [true, false]]);
  expect(asking.rows.get(0).status).toBe(0);
});

test.each([
  ['plain gRPC', {}],
  ['connect-node', { 'grpc-encoding': 'gzip' }],
])('the role shares the first frame, and a released client gets no further one: %s', async (_name, headers) => {
  const released = open({ ...headers, [QUORUM_NOTICES_HEADER]: '1' });
  const asking = open({ ...headers, [QUORUM_NOTICES_HEADER]: '1', [ROLE_NOTICES_HEADER]: '1' });
  await until(() => asking.frames.length + released.frames.length === 2);
  server.state.role = NodeRole.UNSPECIFIED;
  await until(() => asking.frames.length === 2);
  released.send(PUT);
  await released.answered(1);
  expect(asking.frames.map(({ role }) => role)).toEqual([NodeRole.LEADER, NodeRole.UNSPECIFIED]);
  expect([asking, released].map(notices)).toEqual([
    [false, undefined],
    [false, undefined],
  ]);
});

test('a health check keeps its status, and has a header that a page can read', async () => {
  expect((await check()).headers.get(QUORUM_HEADER)).toBeNull();
  server.quorum.set(true);
  const response = await check();
  expect([await response.json(), response.headers.get(QUORUM_HEADER)]).toEqual([{ status: 'SERVING' }, 'lost']);
  expect(response.headers.get('access-control-expose-headers')).toContain(QUORUM_HEADER);
});

test('the fast codecs carry the notice', () => {
  const decoder = new ResultFrameDecoder();
  const messages = [{ noQuorum: true }, { noQuorum: false, role: 0 }, {}].map((notice) =>
    framedNotice(create(ResultFrameSchema, notice)).subarray(5),
  );
  expect(messages.map((message) => decoder.decode(message).role)).toEqual([undefined, 0, undefined]);
  expect(messages.map((message) => decoder.decode(message).noQuorum)).toEqual([true, false, undefined]);
  const batch = { changes: [], cursor: 'c', synced: false, reset: false, unreachableGroups: 0, noQuorum: true };
  expect(decodeWatchResponse(encodeWatchResponse(batch))).toEqual(batch);
  expect(fromBinary(WatchResponseSchema, encodeWatchResponse(batch)).noQuorum).toBe(true);
});
