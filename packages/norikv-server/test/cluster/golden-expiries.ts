// The part of a golden data directory that needs feature level 8: logged events, and keys that still need theirs.
import { NoriClient } from 'norikv-client';
import { expect } from 'vitest';

/** Of all keys that expire. */
export const EXPIRY_PREFIX = '{expiry}';
/** Outlasts the writing of the directory. */
const PENDING_TTL_MS = 30_000;

const eventsOf = (round) => [
  `put pending ${round}`,
  `put pending ${round}`,
  `put swept ${round}`,
  `expire swept ${round}`,
];

const readUntil = async (node, cursor, last?) => {
  await using client = await NoriClient.connect({ endpoints: node.rpc, timeoutMs: 60_000 });
  const changes = [];
  for await (const batch of client.watch({ prefix: EXPIRY_PREFIX, cursor })) {
    changes.push(
      ...batch.changes.map(
        ({ kind, expired, key }) => `${expired ? 'expire' : kind} ${Buffer.from(key).subarray(EXPIRY_PREFIX.length)}`,
      ),
    );
    if (last === undefined || changes.includes(last)) return { cursor: batch.cursor, changes };
  }
};

/** Writes the first round, or the second with the cursor that the first has returned. */
export const writeExpiries = async (node, earlier?) => {
  const round = earlier === undefined ? 1 : 2;
  const cursor = earlier ?? (await readUntil(node, undefined)).cursor;
  await using client = await NoriClient.connect({ endpoints: node.rpc, timeoutMs: 60_000 });
  await client.put(`${EXPIRY_PREFIX}pending ${round}`, 'first', { ttlMs: PENDING_TTL_MS });
  await client.put(`${EXPIRY_PREFIX}pending ${round}`, 'second', { keepTtl: true });
  await client.put(`${EXPIRY_PREFIX}swept ${round}`, '', { ttlMs: 1 });
  expect((await readUntil(node, cursor, `expire swept ${round}`)).changes).not.toContain('expire pending 1');
  return cursor;
};

/** The stored events come again, and then those of the keys in the stored index and in the log. */
export const checkExpiryEvents = async (node, cursor) => {
  const { changes } = await readUntil(node, cursor, 'expire pending 2');
  expect(changes).toEqual([...eventsOf(1), ...eventsOf(2), 'expire pending 1', 'expire pending 2']);
};
