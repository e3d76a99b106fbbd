// gRPC health checks, which every client sends at once to a node that has stalled.
import { once } from 'node:events';
import { connect } from 'node:http2';
import { expect, onTestFinished, test, vi } from 'vitest';
import { HEALTH_CHECK_PATH } from '../../../src/adapters/rpc/health-checks.js';
import { startClientPort } from '../support/ports.js';

const EMPTY = '0000000000';
const SERVING = { body: '00000000020801', status: '0' };

const start = async () => {
  const server = await startClientPort();
  const session = connect(server.url);
  onTestFinished(() => {
    session.destroy();
    return server.transport.close();
  });
  await once(session, 'remoteSettings');
  const open = () =>
    session.request({ ':method': 'POST', ':path': HEALTH_CHECK_PATH, 'content-type': 'application/grpc' });
  const check = async (hex = EMPTY, stream = open()) => {
    const headers = {};
    for (const event of ['response', 'trailers']) stream.on(event, (more) => Object.assign(headers, more));
    const body = Buffer.concat(await stream.end(Buffer.from(hex, 'hex')).toArray()).toString('hex');
    return { body, status: headers['grpc-status'], quorum: headers['norikv-quorum'] };
  };
  return { server, open, check };
};

test('checks that arrive together share one verdict, and later ones get a new one', async () => {
  const { server, check } = await start();
  const verdict = vi.spyOn(server.readiness, 'verdict');
  expect(await Promise.all(Array.from({ length: 50 }, () => check()))).toEqual(new Array(50).fill(SERVING));
  expect(verdict.mock.calls.length).toBeLessThan(5);
  server.quorum.set(true);
  expect(await check()).toEqual({ ...SERVING, quorum: 'lost' });
  server.readiness.drain();
  expect((await check()).body).toBe('00000000020802');
});

test('a late request is served, and a cancelled or wrong one disturbs no other', async () => {
  const { open, check } = await start();
  const late = open();
  open().end(Buffer.from(EMPTY, 'hex')).close();
  const [unknown, truncated, twice, good] = await Promise.all(
    ['00000000030a0178', '0000000009', EMPTY + EMPTY, EMPTY].map((hex) => check(hex)),
  );
  expect([unknown.status, truncated.status, twice.status]).toEqual(['5', '12', '12']);
  expect([good, await check(EMPTY, late)]).toEqual([SERVING, SERVING]);
});
