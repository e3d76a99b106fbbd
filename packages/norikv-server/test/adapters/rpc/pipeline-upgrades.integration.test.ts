// The node's side of an upgraded pipeline, with a client that breaks the rules.
import { once } from 'node:events';
import net from 'node:net';
import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import { systemClock } from 'nori-io';
import { Rng, until } from 'nori-testkit';
import {
  CONTROL,
  controlMessage,
  formatHeaderLines,
  frameMessage,
  MessageSplitter,
  OPERATION_KIND,
  OperationFrameSchema,
  parseHeaderLines,
  ResultFrameSchema,
  UPGRADE_CREDIT_BYTES,
  UPGRADE_NOTICES_HEADER,
  UPGRADE_OFFER_HEADER,
  UPGRADE_PROTOCOL,
} from 'norikv-protocol';
import { expect, onTestFinished, test, vi } from 'vitest';
import { permissions } from '../support/access.js';
import { busyBudgets, fill, testAdmission } from '../support/admission.js';
import { PipelineClient, utf8 } from '../support/pipeline-client.js';
import { startClientPort } from '../support/ports.js';

const get = (firstId) => ({ firstId, kinds: Uint8Array.of(OPERATION_KIND.get), keys: [utf8('k')] });
const put = (firstId, bytes = 1) => ({
  ...get(firstId),
  ...{ kinds: Uint8Array.of(OPERATION_KIND.put), values: [new Uint8Array(bytes)] },
});
const framed = (frame) => frameMessage(toBinary(OperationFrameSchema, create(OperationFrameSchema, frame)));
const PING = controlMessage(CONTROL.ping);

const head = (headers = {}, line = 'GET /norikv.v1.Kv/Pipeline') =>
  `${line} HTTP/1.1\r\n${formatHeaderLines({ host: 'localhost', connection: 'upgrade', upgrade: UPGRADE_PROTOCOL, ...headers })}\r\n`;

const start = async (limits = {}, options = {}) => {
  const server = await startClientPort(limits, undefined, [], undefined, { pipelineUpgrade: 'auto', ...options });
  onTestFinished(() => server.transport.close());
  return server;
};

/** Sends `bytes` at once, and collects what arrives. */
const connect = (server, bytes: string | Uint8Array = head()) => {
  const socket = net.connect(server.port, '127.0.0.1');
  const seen = { socket, status: 0, headers: {}, ids: [], pongs: [], credits: [], pings: 0, trailers: undefined };
  const splitter = new MessageSplitter((message) => seen.ids.push(...fromBinary(ResultFrameSchema, message).ids));
  splitter.onControl = (type, body) => {
    if (type === CONTROL.ping) seen.pings++;
    if (type === CONTROL.pong) seen.pongs.push(body[0]);
    if (type === CONTROL.credit) seen.credits.push(Buffer.from(body).readUInt32BE());
    if (type === CONTROL.end) seen.trailers = parseHeaderLines(Buffer.from(body).toString());
  };
  socket.once('data', (first) => {
    const end = first.indexOf('\r\n\r\n');
    seen.status = Number(first.toString('latin1', 9, 12));
    seen.headers = parseHeaderLines(first.toString('latin1', 0, end));
    if (seen.status !== 101) return;
    splitter.push(first.subarray(end + 4));
    socket.on('data', (chunk) => splitter.push(chunk));
  });
  socket.on('error', () => {}).write(bytes);
  onTestFinished(() => void socket.destroy());
  return seen;
};

const responded = async (server, bytes = undefined) => {
  const client = connect(server, bytes);
  await until(() => client.status !== 0);
  return client;
};

const grpc = (server, headers = { [UPGRADE_NOTICES_HEADER]: '1' }) => {
  const client = new PipelineClient(server.url, undefined, headers);
  onTestFinished(() => client.destroy());
  return client;
};

const offersAfter = async (client, frames) => {
  const before = client.rows.size;
  for (let id = before + 1; id <= before + frames; id++) client.send(get(id));
  await client.answered(before + frames);
  return client.frames.flatMap(({ upgradeOffer }) => upgradeOffer ?? []);
};

test('a busy stream that asks gets one offer, which only its node accepts (rule 29)', async () => {
  const [server, other] = [await start(), await start()];
  const client = grpc(server);
  expect(await offersAfter(client, 15)).toEqual([]);
  const [offer, ...more] = await offersAfter(client, 50);
  expect(more).toEqual([]);
  expect(await offersAfter(grpc(server, {}), 50)).toEqual([]);
  const request = head({ [UPGRADE_OFFER_HEADER]: String(offer) });
  expect((await responded(server, request)).status).toBe(101);
  expect((await responded(other, request)).headers['grpc-message']).toMatch(/Another node/);
  const count = (carrier) => server.meter.value('norikv_rpc_pipeline_carriers', { carrier });
  expect([count('grpc'), count('upgrade'), server.meter.value('rpc_pipeline_streams')]).toEqual([2, 1, 3]);
});

test('with the setting off, the node neither offers nor accepts', async () => {
  const server = await start({}, { pipelineUpgrade: 'off' });
  expect(await offersAfter(grpc(server), 50)).toEqual([]);
  expect((await responded(server)).status).toBe(501);
});

test.each([
  ['another path', head({}, 'GET /norikv.v1.Kv/Get'), 400],
  ['another method', head({}, 'POST /norikv.v1.Kv/Pipeline'), 400],
  ['a page', head({ origin: 'https://app.example' }), 400],
  ['another cluster', head({ 'norikv-cluster-id': '0'.repeat(32) }), 503],
])('the upgrade of %s is refused, and its frame is not executed', async (_name, request, status) => {
  const server = await start();
  const client = await responded(server, Buffer.concat([Buffer.from(request), framed(put(1))]));
  await until(() => client.socket.destroyed);
  expect([client.status, server.node.size]).toEqual([status, 0]);
});

test('an offer of another protocol is ignored', async () => {
  const headers = { upgrade: 'h2c', 'content-type': 'application/json', 'content-length': '2' };
  expect((await responded(await start(), `${head(headers, 'POST /grpc.health.v1.Health/Check')}{}`)).status).toBe(200);
});

test('a token is required, and its revocation ends the stream', async () => {
  const server = await start({}, { mode: 'require' });
  expect((await responded(server)).status).toBe(401);
  const token = server.users.add('app', permissions([], ['k']));
  const client = await responded(server, head({ authorization: `Bearer ${token}` }));
  client.socket.write(framed(put(1)));
  await until(() => client.ids.length === 1);
  server.users.commit({ kind: 'remove', name: 'app' });
  await until(() => client.socket.destroyed);
  expect(client.trailers['grpc-status']).toBe('16');
});

test.each([
  ['an end message', ({ socket }) => socket.write(controlMessage(CONTROL.end)), '0'],
  ['a drain', (_client, server) => void server.transport.drain(60_000), '14'],
])('after %s, the operations in flight complete, with heartbeats meanwhile', async (_name, end, status) => {
  const server = await start();
  server.node.holding = true;
  const client = connect(server, Buffer.concat([Buffer.from(head()), framed(put(1))]));
  await until(() => server.node.heldWrites === 1);
  end(client, server);
  await until(() => client.credits.includes(0));
  server.node.release();
  await until(() => client.socket.destroyed);
  expect([client.ids, client.trailers['grpc-status']]).toEqual([[1], status]);
});

test('closing the connection cancels the operations in flight', async () => {
  const server = await start();
  server.node.holding = true;
  const client = connect(server, Buffer.concat([Buffer.from(head()), framed(put(1))]));
  await until(() => server.node.heldWrites === 1);
  client.socket.end();
  await until(() => server.node.writes[0].cancelled);
});

test('a pong turns false without a quorum, and when the node is not ready', async () => {
  const server = await start();
  const client = await responded(server);
  const pong = async () => {
    client.socket.write(PING);
    await until(() => client.pongs.length > 0);
    return client.pongs.pop();
  };
  expect(await pong()).toBe(1);
  server.quorum.set(true);
  expect(await pong()).toBe(0);
  server.quorum.set(false);
  server.node.ready = false;
  await expect.poll(pong).toBe(0);
});

test('a node that has no room grants no credit, and says whether it is ready (rule 29)', async () => {
  const admission = testAdmission(systemClock, { bufferBytes: 64 * 1024 });
  const server = await start({}, { admission });
  const free = fill(admission, 'requests');
  const client = await responded(server);
  const message = framed(put(1, 500_000));
  let sentBytes = 0;
  const sendAllowed = () => {
    const allowed = client.credits.reduce((sum, bytes) => sum + bytes, UPGRADE_CREDIT_BYTES);
    client.socket.write(message.subarray(sentBytes, allowed));
    sentBytes = allowed;
    return client.ids.length > 0;
  };
  await until(() => !sendAllowed() && client.credits.length >= 2);
  expect(sentBytes).toBe(UPGRADE_CREDIT_BYTES);
  server.quorum.set(true);
  await until(() => client.pongs.includes(0));
  free();
  await until(sendAllowed);
  expect(Math.max(...client.credits)).toBeLessThanOrEqual(UPGRADE_CREDIT_BYTES);
});

test('a connection stays open only while its client answers pings', async () => {
  const server = await start({ pingIntervalMs: 100 });
  const [silent, answering] = [await responded(server), await responded(server)];
  answering.socket.on('data', () => answering.socket.write(controlMessage(CONTROL.pong)));
  await until(() => silent.socket.destroyed && answering.pings >= 4);
  expect(answering.socket.destroyed).toBe(false);
});

test('a client that reads nothing gets no more results than a gRPC stream would', async () => {
  const server = await start();
  const client = await responded(server);
  client.socket.write(framed(put(1, 1_000_000)));
  await until(() => client.ids.length === 1);
  client.socket.pause();
  for (let id = 2; id < 500; id++) client.socket.write(framed(get(id)));
  const { responses } = server.admission.budgets;
  await until(() => responses.used > 4_000_000);
  for (let turn = 0; turn < 100; turn++) await new Promise(setImmediate);
  expect(responses.used).toBeLessThanOrEqual(responses.limit);
  client.socket.destroy();
  await until(() => busyBudgets(server.admission).length === 0);
});

test.each([
  ['one by one', (open) => open.reduce((last, each) => last.then(each), Promise.resolve())],
  ['at once', (open) => Promise.all(open.map((each) => each()))],
])('as many clients fit as without upgrades, if they arrive %s (rule 29)', async (_name, run) => {
  const server = await start({ connectionsMax: 16 });
  const upgraded = [];
  for (let i = 0; i < 9; i++) upgraded.push(await responded(server));
  expect(upgraded.map(({ status }) => status)).toEqual([...new Array(8).fill(101), 503]);
  await until(() => server.meter.value('rpc_connections') === 8);
  const clients = [];
  await run(new Array(16).fill(() => offersAfter(clients[clients.push(grpc(server)) - 1], 1)));
  await until(() => upgraded.every(({ socket }) => socket.destroyed));
  expect(await offersAfter(clients[0], 50)).toEqual([]);
});

test('no corruption of an upgrade stops the node or leaves anything held', async () => {
  const server = await start();
  const parts = [Buffer.from(head()), PING, framed(put(1, 40)), framed(get(2)), controlMessage(CONTROL.end), PING];
  const valid = Buffer.concat(parts);
  const rng = new Rng(151);
  const below = (limit) => Math.floor(rng.next() * limit);
  for (let round = 0; round < 300; round++) {
    const bytes = Buffer.from(valid);
    const from = round % 2 === 0 ? 0 : parts[0].length;
    for (let left = 1 + below(3); left > 0; left--) bytes[from + below(bytes.length - from)] = below(256);
    const socket = net.connect(server.port, '127.0.0.1').on('error', () => {});
    const cut = below(bytes.length);
    await new Promise((resolve) => socket.resume().write(bytes.subarray(0, cut), resolve));
    await once(socket.end(bytes.subarray(cut)), 'close').catch(() => {});
  }
  await until(() => server.meter.value('rpc_connections') === 0);
  expect([busyBudgets(server.admission), server.meter.value('rpc_pipeline_streams')]).toEqual([[], 0]);
  const client = connect(server, valid);
  await until(() => client.trailers !== undefined);
  expect([client.ids.sort(), client.trailers['grpc-status']]).toEqual([[1, 2], '0']);
});

test('a burst of pings checks the readiness once per pong', async () => {
  const server = await start();
  const client = await responded(server);
  const verdict = vi.spyOn(server.readiness, 'verdict');
  client.socket.write(Buffer.concat([...new Array(13_000).fill(PING), framed(get(7))]));
  await until(() => client.ids.includes(7));
  expect(verdict.mock.calls.length).toBeLessThanOrEqual(client.pongs.length + 2);
});

test('a reset after the refusal of a request with an incomplete body ends only that connection', async () => {
  const server = await start();
  const socket = net.connect({ port: server.port, host: '127.0.0.1', allowHalfOpen: true }).on('error', () => {});
  socket.write(`${head({ 'content-length': '50' }, 'POST /norikv.v1.Kv/Pipeline')}hello`);
  expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1\.1 400/);
  socket.resetAndDestroy();
  await until(() => server.meter.value('rpc_connections') === 0);
  expect((await responded(server)).status).toBe(101);
});
