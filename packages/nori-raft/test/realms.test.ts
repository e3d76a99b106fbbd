import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { isBytes, isPromise } from '../src/realms.js';

test('isBytes and isPromise recognise values of other realms, and nothing else', () => {
  expect([new Uint8Array(1), Buffer.from('a'), runInNewContext('new Uint8Array(1)')].map(isBytes)).toEqual([
    true,
    true,
    true,
  ]);
  const others = [
    [1],
    'a',
    7,
    undefined,
    null,
    {},
    new Uint16Array(1),
    runInNewContext('new Uint16Array(1)'),
    new DataView(new ArrayBuffer(1)),
  ];
  expect(others.filter(isBytes)).toEqual([]);
  expect([isPromise(runInNewContext('Promise.resolve([])')), isPromise(Promise.resolve([])), isPromise([])]).toEqual([
    true,
    true,
    false,
  ]);
});
