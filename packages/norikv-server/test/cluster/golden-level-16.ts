// The part of a golden data directory that needs feature level 16: absolute expiries, range records, and transactions
// whose home is a counter's group.
import { NoriClient } from 'norikv-client';
import { expect } from 'vitest';

/** Of all its keys. */
export const LEVEL_16_PREFIX = 'level 16 ';
const EXPIRES_AT_MS = Date.UTC(2126, 0, 1);
const ORDERS = 24;
const COUNTER = `${LEVEL_16_PREFIX}counter`;

const connect = (node) => NoriClient.connect({ endpoints: node.rpc, timeoutMs: 60_000 });

export const writeLevel16 = async (node, round: number) => {
  await using client = await connect(node);
  await client.put(`${LEVEL_16_PREFIX}absolute ${round}`, '', { expiresAtMs: EXPIRES_AT_MS + round });
  const order = (key) =>
    client.txn({
      writes: [
        { type: 'put', key: LEVEL_16_PREFIX + key, value: '' },
        { type: 'increment', key: COUNTER },
      ],
    });
  await Promise.all(Array.from({ length: ORDERS }, (_, at) => order(`${at % 2 ? 'kept' : 'deleted'} ${round} ${at}`)));
  await client.deletePrefix(`${LEVEL_16_PREFIX}deleted `);
};

/** After two rounds. */
export const checkLevel16 = async (node) => {
  await using client = await connect(node);
  for (const round of [1, 2]) {
    const { expiresAtMs } = await client.get(`${LEVEL_16_PREFIX}absolute ${round}`);
    expect(expiresAtMs).toBe(EXPIRES_AT_MS + round);
  }
  expect(await client.count({ prefix: `${LEVEL_16_PREFIX}deleted ` })).toBe(0);
  expect(await client.count({ prefix: `${LEVEL_16_PREFIX}kept ` })).toBe(ORDERS);
  expect(await client.increment(COUNTER)).toBe(2 * ORDERS + 1);
};
