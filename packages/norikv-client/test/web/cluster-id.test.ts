// The web client keeps to one cluster, and refuses nodes before 0.7.0.
import { CLUSTER_ID_HEADER, successorClusterId } from 'norikv-protocol';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { NoriClient, type NoriClientOptions } from '../../src/web.js';
import { CLUSTER_ID, FakeWeb, noResponse, refusal, silence } from '../support/fake-web.js';
import { timed } from './timed.js';

const [A, B] = ['https://a.example', 'https://b.example'];
const FOREIGN = 'ab'.repeat(16);
const SUCCESSOR = successorClusterId(CLUSTER_ID, FOREIGN);

let web: FakeWeb;
const connect = (options: Partial<NoriClientOptions> = {}) =>
  NoriClient.connect({ endpoints: A, fetch: web.fetch, ...options });
/** The endpoints that were sent a write since the last call. */
const writtenTo = () => web.requests.splice(0).flatMap(({ identity, url }) => (identity ? [url] : []));

beforeEach(() => {
  web = new FakeWeb();
  vi.useFakeTimers();
  vi.spyOn(Math, 'random').mockReturnValue(0);
  vi.spyOn(console, 'warn').mockImplementation(() => {});
});

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

describe.each([
  ['current', undefined],
  ['0.7.0', '0.7.0'],
])('with %s nodes', (_age, release) => {
  beforeEach(() => {
    web.release = release;
  });

  test('endpoints of two clusters fail every operation until one cluster is left', async () => {
    web.clusterIds.set(B, FOREIGN);
    const db = await connect({ endpoints: [A, B] });
    const message = expect.stringMatching(`${A}: ${CLUSTER_ID}, ${B}: ${FOREIGN}`);
    for (const operation of [() => db.put('a', '1'), () => db.get('a'), () => db.scan().next()]) {
      expect(await timed(operation())).toMatchObject({ code: 'CLUSTER_MISMATCH', message });
    }
    expect(writtenTo()).toEqual([]);
    web.clusterIds.clear();
    expect(await timed(db.put('a', '1'))).toMatchObject({ code: 'OK' });
  });

  test('the clusterId option skips a foreign endpoint, with one warning', async () => {
    web.clusterIds.set(A, FOREIGN);
    const db = await connect({ endpoints: [A, B], clusterId: ` ${CLUSTER_ID.toUpperCase()}\n` });
    await timed(Promise.all([db.put('a', '1'), db.put('b', '2')]));
    expect(writtenTo()).toEqual([B, B]);
    web.on = ({ url }) => (url === B ? noResponse() : undefined);
    const { code, message, ms } = await timed(db.get('a'));
    expect([code, ms > 9_000]).toEqual(['CLUSTER_MISMATCH', true]);
    expect(message).toContain(`${A} belongs to cluster ${FOREIGN}, not ${CLUSTER_ID}`);
    expect(message).toContain(`No response from ${B}`);
    expect(console.warn).toHaveBeenCalledOnce();
  });

  test('a node that another cluster replaces unnoticed gives no result and applies no write', async () => {
    const db = await connect();
    await db.put('a', 'own');
    for (const operation of [() => db.put('a', 'foreign'), () => db.get('a'), () => db.scan().next()]) {
      web.clusterIds.set(A, FOREIGN);
      await vi.advanceTimersByTimeAsync(1_100);
      const { code, ms } = await timed(operation());
      expect([code, ms < 1_000]).toEqual(['CLUSTER_MISMATCH', true]);
      web.clusterIds.clear();
      await vi.advanceTimersByTimeAsync(1_100);
      expect(await db.getString('a')).toBe('own');
    }
  });

  test('a successor is followed, and neither the former cluster nor another restore is accepted then', async () => {
    const db = await connect({ clusterId: CLUSTER_ID });
    await db.put('a', '1');
    const codes: string[] = [];
    for (const id of [SUCCESSOR, CLUSTER_ID, successorClusterId(CLUSTER_ID, 'cd'.repeat(16))]) {
      web.clusterIds.set(A, id);
      await vi.advanceTimersByTimeAsync(1_100);
      codes.push((await timed(db.put('a', '2'))).code);
    }
    expect(codes).toEqual(['OK', 'CLUSTER_MISMATCH', 'CLUSTER_MISMATCH']);
  });

  test('a write that the former cluster may have applied is not sent to the successor', async () => {
    const db = await connect({ endpoints: [A, B] });
    await db.get('a');
    web.clusterIds.set(B, SUCCESSOR);
    web.on = (request) => (request.url === A ? silence(request) : undefined);
    await vi.advanceTimersByTimeAsync(900);
    const [written, read] = await Promise.all([timed(db.put('a', '1')), db.get('a')]);
    expect(written).toMatchObject({ code: 'OUTCOME_UNKNOWN', message: expect.stringContaining(SUCCESSOR) });
    expect(read).toBeUndefined();
    expect(await db.get('a')).toBeUndefined();
  });

  test('the first operation prefers a successor to its former cluster', async () => {
    web.clusterIds.set(B, SUCCESSOR);
    await timed((await connect({ endpoints: [A, B] })).put('a', '1'));
    expect(writtenTo()).toEqual([B]);
  });

  test('calls that start together share the handshake', async () => {
    const db = await connect({ endpoints: [A, B] });
    await db.getMany(
      Array.from({ length: 20 }, (_, i) => `key ${i}`),
      { snapshot: false },
    );
    expect(web.requests).toHaveLength(8 + 1 + (release ? 4 : 2));
  });
});

test('a read costs one request if the client has one endpoint or knows its cluster', async () => {
  await (await connect()).get('a');
  await (await connect({ endpoints: [A, B], clusterId: CLUSTER_ID })).get('a');
  expect(web.requests.map(({ headers }) => headers[CLUSTER_ID_HEADER])).toEqual(['any', CLUSTER_ID]);
});

test('a silent endpoint delays the first operation only briefly', async () => {
  web.on = (request) => (request.url === B ? silence(request) : undefined);
  const { code, ms } = await timed((await connect({ endpoints: [A, B] })).put('a', '1'));
  expect([code, ms <= 250, web.running]).toEqual(['OK', true, 0]);
});

test('a foreign node that refuses the token is skipped', async () => {
  web.on = ({ url }) => (url === A ? refusal('UNAUTHENTICATED') : undefined);
  await (await connect({ endpoints: [A, B], token: 'valid' })).put('a', '1');
  expect(writtenTo()).toEqual([B]);
});

test.each([
  ['runs 0.6.0', '0.6.0', undefined, /n1 runs 0.6.0.*Upgrade the nodes first/],
  ['hides its version', '0.7.0', 'WatchCluster', /pass Meta\/WatchCluster/],
])('a node that %s gets no write, and gives no result', async (_what, release, blocked, text) => {
  web.release = release;
  web.on = ({ method }) => (method === blocked ? new Response('', { status: 404 }) : undefined);
  const db = await connect();
  for (const operation of [() => db.put('a', '1'), () => db.get('a'), () => db.count()]) {
    expect(await timed(operation())).toMatchObject({ code: 'CLUSTER_MISMATCH', message: expect.stringMatching(text) });
  }
  expect(writtenTo()).toEqual([]);
});

test('a node of 0.7.0 is asked for its version once', async () => {
  web.release = '0.7.0';
  const db = await connect();
  await db.get('a');
  await vi.advanceTimersByTimeAsync(5_000);
  await db.put('a', '1');
  expect(web.methods).toEqual(['Get', 'WatchCluster', 'Put']);
});

test.each([
  ['no message', []],
  ['a truncated view', [0, 0, 0, 0, 9, 10]],
  ['a malformed view', [0, 0, 0, 0, 2, 10, 9]],
  ['a view without a node', [0, 0, 0, 0, 2, 10, 0]],
  ['the end of the stream', [2, 0, 0, 0, 2, 123, 125]],
])('a node of 0.7.0 that responds with %s gets no write', async (_what, body) => {
  web.release = '0.7.0';
  const init = { headers: { 'content-type': 'application/connect+proto' } };
  web.on = ({ method }) => (method === 'WatchCluster' ? new Response(new Uint8Array(body), init) : undefined);
  const failed = await timed((await connect({ timeoutMs: 100 })).put('a', '1'));
  expect(failed).toMatchObject({ code: 'UNAVAILABLE', message: expect.stringMatching(/not reported its cluster/) });
  expect(writtenTo()).toEqual([]);
});
