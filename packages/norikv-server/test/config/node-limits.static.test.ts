// Generates the manual's table of a worker's limits from `LIMITS`. `npm run docs` writes it.
import { expect, test } from 'vitest';
import { expectBlocks, table } from '../../../../test/docs/generated-blocks.js';
import { LIMITS, memoryLimitsFor } from '../../src/domain/memory-limits.js';

const MIB = 2 ** 20;
const SIZES = [512 * MIB, 1024 * MIB, 2048 * MIB, Number.POSITIVE_INFINITY].map(memoryLimitsFor);
const REFUSED = 'refused';

/** The subject, its limits in `LIMITS`, and what happens beyond them. */
const ROWS = [
  ['connections on `rpc-addr`', 'rpcConnections', 'closed'],
  ['connections on `http-addr`', 'httpConnections', 'closed'],
  ['watches over REST', 'restWatches', REFUSED],
  ['event WebSockets, such as dashboards', 'eventSockets', REFUSED],
  ['requests', 'requestBytes', 'that client is not read. A unary or REST upload waits up to 20 s'],
  ['operations of streams and batches', 'operations', 'they wait'],
  ['responses', 'responseBytes', 'reads wait, and keep their consistency'],
  ['watch responses', 'watchResponseBytes', 'watches wait'],
  ['polls of locks, and first reads of `transact`', 'waiters', REFUSED],
  ['open unary calls over HTTP/2', 'unaryCalls', 'refused, beyond 8 per connection'],
  ['writes that wait for the Raft log, forwarded ones too', 'queuedWrites queuedWriteBytes', REFUSED],
  ['gets that wait for the disk', 'queuedReads', REFUSED],
  ['scans that wait for their turn', 'queuedScans', REFUSED],
  ['forwarded operations', 'forwardedOperations forwardedBytes', '[they wait](#stalled-groups)'],
  ['operations for groups without a leader for 4 s', 'leaderlessOperations leaderlessBytes', '`QUORUM_UNAVAILABLE`'],
  ['[deduplication tables](#deduplication)', 'dedupBytes', 'new clients are refused'],
  ['evicted results', 'evictedOutcomeBytes', 'late retries may fail'],
  ['Raft entries that wait to be stored or applied', 'unappliedBytes', 'writes are refused or delayed'],
  ['locked keys and their new values', 'preparedBytes', REFUSED],
  ['parts of the transactions that it coordinates', 'coordinatedParts coordinatedBytes', REFUSED],
  ['requests that wait for locked keys, and as many prepares', 'keyWaiters keyWaiterBytes', REFUSED],
  ['ranges that `transact` has read', 'readSetBytes', 'runs may repeat'],
  ['instants of [snapshots](../snapshots.md#limits)', 'snapshots', REFUSED],
  ['writes in progress that snapshots keep', 'overlayBytes', 'the oldest snapshot ends'],
  ['cached keys that are about to expire', 'dueKeyBytes', 'puts need a lookup'],
  ['watches, and their keys and prefixes', 'watches watchedKeyBytes', REFUSED],
  ['changes that wait for consumers', 'waitingChangeBytes', 'watches catch up slowly'],
  ['queued waiters of locks', 'lockWaiters lockWaiterBytes', 'they retry'],
];

/** Health, metrics and `norikv top --keys` name the limits that users share. */
const isShared = (name) => ['reserve', 'budget'].includes(LIMITS[name].sharing);

const format = (name, value) => {
  if (value === Number.POSITIVE_INFINITY) return 'a quarter of the memory';
  if (!name.endsWith('Bytes')) return value.toLocaleString('en-US');
  return value < MIB ? `${value / 1024} KiB` : `${Number((value / MIB).toFixed(1))} MiB`;
};

const row = ([subject, list, beyond]) => {
  const names = list.split(' ');
  const values = SIZES.map((limits) => names.map((name) => format(name, limits[name])).join(' or '));
  const shared = names.filter(isShared).map((name) => `\`${name}\``);
  return [
    shared.length > 0 ? `${subject} (${shared.join(', ')})` : subject,
    ...values.map((value, at) => (value === values[at - 1] ? '' : value)),
    beyond,
  ];
};

test('the table of docs/operations/node-limits.md is the one that `npm run docs` writes', async () => {
  const header = ['Limit per worker', '512 MiB', '1 GiB', '2 GiB', 'At most', 'Beyond it'];
  await expectBlocks('docs/operations/node-limits.md', { limits: table(header, ROWS.map(row)) });
});

test('the table has every limit that users share', () => {
  const listed = ROWS.flatMap(([, list]) => list.split(' '));
  expect(Object.keys(LIMITS).filter((name) => isShared(name) && !listed.includes(name))).toEqual([]);
});
