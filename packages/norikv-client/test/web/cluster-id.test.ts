// The web client keeps to one cluster, and refuses nodes of an earlier protocol revision.
import { CLUSTER_ID_HEADER, successorClusterId } from 'norikv-protocol';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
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
  expect(web.requests).toHaveLength(8 + 1 + 2);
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
  ['has revision 4', 4, /revision 4, and this client needs 5. Upgrade the nodes first/],
  ['hides its revision', 0, /pass norikv-cluster-id and norikv-revision/],
])('a node that %s gets no write and gives no result, and another endpoint serves', async (_what, revision, text) => {
  web.revisions.set(A, revision);
  const db = await connect();
  for (const operation of [() => db.put('a', '1'), () => db.get('a'), () => db.count(), () => db.deletePrefix('a')]) {
    expect(await timed(operation())).toMatchObject({ code: 'CLUSTER_MISMATCH', message: expect.stringMatching(text) });
  }
  expect(web.methods).not.toContain('Txn');
  expect(writtenTo()).toEqual([]);
  expect(await timed((await connect({ endpoints: [A, B] })).put('a', '1'))).toMatchObject({ code: 'OK' });
  expect(writtenTo()).toEqual([B]);
});

test('a node that is rolled back gives no result, and serves again once it is upgraded', async () => {
  const db = await connect();
  await db.put('a', '1');
  web.revisions.set(A, 4);
  expect(await timed(db.get('a'))).toMatchObject({ code: 'CLUSTER_MISMATCH' });
  web.revisions.clear();
  await vi.advanceTimersByTimeAsync(1_100);
  expect(await db.getString('a')).toBe('1');
});
