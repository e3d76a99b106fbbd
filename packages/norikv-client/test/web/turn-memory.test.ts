// A page whose transactions wait for a busy key keeps nothing of those that have ended.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, onTestFinished, test, vi } from 'vitest';
import { TurnLines } from '../../src/web/turn-lines.js';
import { NoriClient } from '../../src/web.js';
import { FakeWeb, refusal } from '../support/fake-web.js';
import { settled, timed } from './timed.js';

const survivors = async (references: WeakRef<object>[]): Promise<number> => {
  await nextTurn();
  setFlagsFromString('--expose-gc');
  runInNewContext('gc')();
  return references.filter((reference) => reference.deref() !== undefined).length;
};

test('a line that is never empty does not retain the results of its calls', async () => {
  const lines = new TurnLines();
  const results: WeakRef<object>[] = [];
  const join = () => {
    const result = {};
    results.push(new WeakRef(result));
    lines.join(Uint8Array.of(1), Promise.resolve(result));
  };
  for (let i = 0; i < 20; i++) join();
  const ahead = lines.join(Uint8Array.of(1), new Promise(() => {}));
  expect(await survivors(results)).toBeLessThan(2);
  await ahead;
});

test('transactions that time out before their turn are not retained', async () => {
  vi.useFakeTimers();
  vi.stubGlobal('location', { href: 'https://app.example/' });
  const { afterCommit } = TurnLines.prototype;
  const waits: WeakRef<object>[] = [];
  // A spy would retain the promises.
  TurnLines.prototype.afterCommit = function (...given) {
    const wait = afterCommit.apply(this, given);
    waits.push(new WeakRef(wait));
    return wait;
  };
  const web = new FakeWeb();
  const fetch = async (url, init) =>
    url.endsWith('Txn') ? refusal('RESOURCE_EXHAUSTED', undefined, 100) : web.fetch(url, init);
  const db = await NoriClient.connect({ endpoints: 'https://a.example', fetch });
  onTestFinished(async () => {
    await db.close();
    TurnLines.prototype.afterCommit = afterCommit;
    vi.useRealTimers();
    vi.unstubAllGlobals();
  });
  await settled(db.get('k'));
  for (let i = 0; i < 5; i++) await timed(db.transact((tx) => tx.get('k'), { timeoutMs: 500 }));
  vi.useRealTimers();
  expect(waits.length).toBeGreaterThan(10);
  expect(await survivors(waits)).toBeLessThan(2);
});
