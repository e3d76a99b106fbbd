// `join` with seeds that resolve slowly, are invalid, or point back to the node itself.

import { Swim } from 'nori-swim';
import { freePort } from 'nori-testkit';
import { afterEach, expect, test, vi } from 'vitest';

/** A listener was opened there and closed again. */
const DEAD = `127.0.0.1:${await freePort()}`;

const names = vi.hoisted(() => ({ found: (_address: string) => {} }));

/** `slow.example` resolves only when a test supplies its address. */
vi.mock('node:dns/promises', async (original) => {
  const { lookup } = await original<typeof import('node:dns/promises')>();
  const slowly = () =>
    new Promise((resolve) => {
      names.found = (address) => resolve([{ address, family: 4 }]);
    });
  return { lookup: (host: string, options: object) => (host === 'slow.example' ? slowly() : lookup(host, options)) };
});

const running: Swim[] = [];
afterEach(async () => {
  await Promise.all(running.splice(0).map((swim) => swim.close()));
});

async function start(id: string, options: { bind?: string; advertise?: string } = {}): Promise<Swim> {
  const swim = await Swim.start({ id, bind: '127.0.0.1:0', insecure: true, ...options });
  running.push(swim);
  return swim;
}

const portOf = ({ address }: Swim) => address.slice(address.lastIndexOf(':') + 1);
/** Longer than an exchange on one machine takes. */
const moment = () => new Promise((resolve) => setTimeout(resolve, 50));

test('resolves on the first response while another seed is still being resolved', async () => {
  const [a, b] = [await start('a'), await start('b')];
  expect(await b.join(['slow.example:7449', a.address])).toEqual({ contacted: [{ seed: a.address, id: 'a' }] });
});

test('an abort during name resolution ends the join, and the seed is not contacted', async () => {
  const [a, b] = [await start('a'), await start('b')];
  const controller = new AbortController();
  const joining = b.join([`slow.example:${portOf(a)}`], { signal: controller.signal });
  controller.abort(new Error('Enough.'));
  await expect(joining).rejects.toThrow('Enough.');
  names.found('127.0.0.1');
  await moment();
  expect(b.members()).toHaveLength(1);
});

test('no seed is contacted if one is invalid', async () => {
  const [a, b] = [await start('a'), await start('b')];
  await expect(b.leave('a')).rejects.toThrow('takes no argument');
  await expect(b.join([a.address, 'nonsense'])).rejects.toMatchObject({ code: 'SWIM_INVALID_OPTION' });
  await moment();
  expect(b.members()).toHaveLength(1);
});

test('a seed that is this node under another address does not count as contacted', async () => {
  const a = await start('a', { bind: '0.0.0.0:0', advertise: '127.0.0.9:0' });
  const itself = `127.0.0.1:${portOf(a)}`;
  expect(await a.join([itself])).toEqual({ contacted: [] });
  const error = await a.join([itself, DEAD]).catch((reason: unknown) => reason);
  expect(error).toMatchObject({ code: 'SWIM_JOIN_FAILED', attempts: [{ seed: DEAD }] });
});
