// A history recorded by the simulation: after a stall, about twenty operations on three keys return at once.
import { readFileSync } from 'node:fs';
import { checkLinearizability, UNKNOWN } from 'nori-testkit';
import { expect, test } from 'vitest';
import { TXN_MODEL } from './txn-histories.js';

const RECORDED = readFileSync(new URL('stalled-history.jsonl', import.meta.url), 'utf8');

const revive = (_: string, value: unknown): unknown => (value === 'unknown' ? UNKNOWN : (value ?? undefined));
const parse = (text: string) =>
  text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line, revive));

test('a history with twenty concurrent operations is decided in few steps', () => {
  expect(checkLinearizability(TXN_MODEL, parse(RECORDED), { stepsMax: 1000 }).result).toBe('linearizable');
});

test('a read of a value that was never written is a violation', () => {
  const wrong = RECORDED.replace('"reads":[{"value":"17000"', '"reads":[{"value":"16000"');
  expect(checkLinearizability(TXN_MODEL, parse(wrong)).result).toBe('not-linearizable');
});

test('a read reveals the version of a write whose outcome is unknown', () => {
  const put = { tag: 'h', id: 1, request: 'put', txn: { writes: [{ kind: 'put', key: 'a', value: '1' }] } } as const;
  const get = (at: number, index: number) =>
    ({
      process: 1,
      input: { tag: 'h', id: at, request: 'get', txn: { reads: ['a'] } },
      output: { kind: 'value', value: '1', version: { term: 1, index } },
      callAt: at,
      returnAt: at,
    }) as const;
  const verdictOn = (secondIndex: number): string =>
    checkLinearizability(TXN_MODEL, [
      { process: 0, input: put, output: UNKNOWN, callAt: 0 },
      get(2, 5),
      get(3, secondIndex),
    ]).result;
  expect([verdictOn(5), verdictOn(6)]).toEqual(['linearizable', 'not-linearizable']);
});
