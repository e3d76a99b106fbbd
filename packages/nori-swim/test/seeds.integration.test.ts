// Seeds that are absent or restart, and calls after `leave`.
import { once } from 'node:events';
import { createServer } from 'node:net';
import { Swim } from 'nori-swim';
import { freePorts, sleep, until } from 'nori-testkit';
import { expect, onTestFinished, test, vi } from 'vitest';
import { SeedRetrier } from '../src/node/seed-retrier.js';
import { WAIT } from './helpers/processes.js';

const freeAddresses = async (count) => (await freePorts(count)).map((port) => `127.0.0.1:${port}`);
const whole = (...nodes) => until(() => nodes.every((node) => node.members().length === nodes.length), WAIT);
const stop = (swim) => swim.leave().then(() => swim.close());

async function start(id, options = {}) {
  const swim = await Swim.start({
    id,
    bind: '127.0.0.1:0',
    seedRetryMs: 20,
    protocol: { gossipIntervalMs: 10 },
    ...options,
  });
  onTestFinished(() => swim.close());
  return swim;
}

test.each(['012', '021', '201', '210'])('members with one list of two seeds start in the order %s', async (order) => {
  const addresses = await freeAddresses(3);
  const seeds = `${addresses[0]}, ${addresses[1]},`.split(',');
  const nodes = [];
  for (const n of order) nodes.push(await start(n, { bind: addresses[n], seeds }));
  await whole(...nodes);
});

test.each(['a', 'renamed'])('the seed of a join leaves, and returns as %s without any seeds', async (id) => {
  const [bind] = await freeAddresses(1);
  const [a, b, c] = [await start('a', { bind }), await start('b'), await start('c')];
  for (const node of [b, c]) await node.join([bind]);
  await whole(a, b, c);
  await stop(a);
  await whole(b, c);
  await whole(await start(id, { bind }), b, c);
});

test('neither a failed join nor a node with seedRetryMs 0 is retried', async () => {
  const seeds = await freeAddresses(1);
  await expect((await start('failed')).join(seeds)).rejects.toMatchObject({ code: 'SWIM_JOIN_FAILED' });
  await start('once', { seeds, seedRetryMs: 0 });
  const seed = await start('seed', { bind: seeds[0] });
  await sleep(100);
  expect(seed.members()).toHaveLength(1);
});

test('live seeds get no join, also under another address, and a new address of a name gets one', async () => {
  const members = [
    { id: 'a', address: 'a:1' },
    { id: 'b', address: 'b:1' },
  ];
  const addresses = ['a:1', 'b:1', 'alias:1'];
  const resolve = vi.fn(async () => addresses);
  const join = vi.fn(async () => 'b');
  const retrier = new SeedRetrier({ intervalMs: 1, members: () => members, resolve, join }, ['name:1']);
  onTestFinished(() => retrier.stop());
  await until(() => resolve.mock.calls.length > 2, WAIT);
  addresses.push('new:1');
  await until(() => join.mock.calls.length > 1, WAIT);
  expect(join.mock.calls.flat()).toEqual(['alias:1', 'new:1']);
});

test('the first reader of events sees the members that start found', async () => {
  const b = await start('b', { seeds: [(await start('a')).address] });
  for await (const event of b.events()) if (event.type === 'alive') return expect(event.member.id).toBe('a');
});

test('start fails with the ID of a live member, and frees its port', async () => {
  const [bind] = await freeAddresses(1);
  const seeds = [(await start('a')).address];
  await expect(start('a', { bind, seeds })).rejects.toMatchObject({ code: 'SWIM_ID_CONFLICT' });
  expect((await start('b', { bind, seeds })).members()).toHaveLength(2);
});

test('a wrong key causes one warning, and an absent seed none', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const seeds = [(await start('a', { keys: [new Uint8Array(32)] })).address, ...(await freeAddresses(1))];
  const onSeedError = vi.fn();
  await start('b', { seeds });
  await start('c', { seeds, onSeedError });
  await until(() => onSeedError.mock.calls.length > 8 && warn.mock.calls.length > 0, WAIT);
  expect(warn.mock.calls.map(([text]) => text)).toEqual([expect.stringContaining('wrong key')]);
});

test('no call hangs during or after leave', async () => {
  const silent = createServer((socket) => socket.resume().on('error', () => {})).listen(0, '127.0.0.1');
  await once(silent, 'listening');
  onTestFinished(() => void silent.close());
  const seeds = [(await start('a')).address];
  const b = await start('b', { seeds });
  const codeOf = (joining) => joining.catch(({ code }) => code);
  const before = codeOf(b.join([`127.0.0.1:${silent.address().port}`]));
  await once(silent, 'connection');
  const [, , during] = await Promise.all([b.leave(), b.leave(), codeOf(b.join(seeds))]);
  expect([await before, during, await codeOf(b.join(seeds))]).toEqual(new Array(3).fill('SWIM_CLOSED'));
  expect(await b.events().next()).toMatchObject({ done: true });
  await b.leave();
});

test('a loop over the events outlasts leave, because a program may exit after the loop', async () => {
  const b = await start('b', { seeds: [(await start('a')).address] });
  const steps = [];
  const loop = (async () => {
    for await (const _ of b.events());
    steps.push('loop ended');
  })();
  await b.leave();
  await new Promise(setImmediate);
  steps.push('cleaned up');
  await b.close();
  await loop;
  expect(steps).toEqual(['cleaned up', 'loop ended']);
});
