// Transactions that a node tells to ask for their turn again.
import { decodeTxnRequest, encodeTxnResponse, PROTOCOL_REVISION } from 'norikv-protocol';
import { expect, onTestFinished, test, vi } from 'vitest';
import { NoriClient } from '../../src/web.js';
import { CLUSTER_ID, FakeWeb, refusal } from '../support/fake-web.js';
import { settled, timed } from './timed.js';

const RETRY_MS = 1_000;

/** The node admits one transaction at a time, and a commit takes 10 ms. */
const start = async (isPage, retryMs = RETRY_MS) => {
  vi.useFakeTimers();
  if (isPage) vi.stubGlobal('location', { href: 'https://app.example/' });
  const web = new FakeWeb();
  const node = { isTaken: false, refusals: 0 };
  const serve = async ({ writes }) => {
    if (writes.length > 0) await new Promise((resolve) => setTimeout(resolve, 10));
    else if (node.isTaken && ++node.refusals) return refusal('RESOURCE_EXHAUSTED', undefined, retryMs);
    node.isTaken = writes.length === 0;
    const written = writes.map(() => ({ version: { term: 1, index: 1 }, deleted: false, value: 0n, expiresAtMs: 0 }));
    const opened = node.isTaken ? { reads: [undefined], view: Uint8Array.of(1) } : { reads: [] };
    const headers = {
      'content-type': 'application/proto',
      'norikv-cluster-id': CLUSTER_ID,
      'norikv-revision': `${PROTOCOL_REVISION}`,
    };
    return new Response(encodeTxnResponse({ ok: true, writes: written, ...opened }), { headers });
  };
  const fetch = (url, init) => (url.endsWith('Txn') ? serve(decodeTxnRequest(init.body)) : web.fetch(url, init));
  const db = await NoriClient.connect({ endpoints: 'https://a.example', fetch });
  onTestFinished(async () => {
    await db.close();
    vi.useRealTimers();
    vi.unstubAllGlobals();
  });
  // The handshake would delay the first call.
  await settled(db.get('k'));
  const order = [];
  const write = (name, options?) =>
    db.transact(async (tx) => {
      await tx.get('k');
      order.push(name);
      tx.put('k', '');
    }, options);
  return { node, order, write };
};

test('a page asks for one at a time, in order, as soon as a commit has ended', async () => {
  const { node, order, write } = await start(true);
  const names = [...new Array(20).keys()];
  expect(await timed(Promise.all(names.map((name) => write(name))))).toMatchObject({ code: 'OK', ms: 200 });
  expect(order).toEqual(names);
  expect(node.refusals).toBeLessThan(2 * names.length);
});

test.each([true, false])('one that times out does not hold up the next, in a page: %s', async (isPage) => {
  const { node, order, write } = await start(isPage);
  node.isTaken = true;
  const [early, late] = [write('early', { timeoutMs: 500 }), write('late')];
  expect(await timed(early)).toMatchObject({ code: 'DEADLINE_EXCEEDED' });
  node.isTaken = false;
  expect([(await timed(late)).code, order]).toEqual(['OK', ['late']]);
});

test.each([
  ['overload backs off', 500, 500 + 1_000 + 2_000],
  ['a turn keeps its time', 700, 3 * 700],
])('a transaction outlasts refusals: %s (rule 24)', async (_, retryMs, waitMs) => {
  const random = vi.spyOn(Math, 'random').mockReturnValue(0);
  onTestFinished(() => random.mockRestore());
  const { node, write } = await start(false, retryMs);
  node.isTaken = true;
  setTimeout(() => (node.isTaken = false), 1_900);
  expect(await timed(write('a'))).toMatchObject({ code: 'OK', ms: waitMs + 10 });
});
