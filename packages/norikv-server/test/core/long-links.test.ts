// The readers of repairs, backups and watches against a source at a distance, in virtual time.
import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { ReadSession } from '../../src/backup/take/read-session.js';
import { RepairClient } from '../../src/core/integrity/repair-client.js';
import { sleep } from '../../src/core/time/waiting.js';
import { ReplicaClient } from '../../src/core/watch/replica-client.js';
import { votersOnly } from '../../src/domain/cluster/group-config.js';
import { decodeChangesRequest, encodeGroupChanges } from '../../src/domain/peer-calls/read-changes.js';
import { decodeRepairStep, encodeRepairOffer, REPAIR_READ_BYTES } from '../../src/domain/peer-calls/repair-step.js';
import { NO_RANGES } from '../../src/domain/watch/key-ranges.js';

const MIB = 2 ** 20;
const DATA = new Uint8Array(8 * MIB);
const position = { term: 1, index: 1, config: votersOnly([1]) };

/** Each returns a function that reads once. `carry` takes as long as the link needs for so many bytes. */
const READERS = {
  backup: (clock, carry) => {
    const source = { node: () => ({ readSnapshot: (_, { bytesMax }) => carry(bytesMax) }) };
    const session = new ReadSession({ source, clock, randomBytes: () => new Uint8Array(16), bytesPerSecond: 48 * MIB });
    return () => session.readSnapshot('n2', { group: 1, position, offset: 0 });
  },
  repair: async (clock, carry) => {
    const offer = encodeRepairOffer({ kind: 'ready', isLeader: false, position, session: 1 });
    const call = async (_node, _method, body) =>
      decodeRepairStep(body).kind === 'read' ? carry(REPAIR_READ_BYTES) : offer;
    const chunks = (await new RepairClient({ call }, 1, new AbortController().signal, clock).open('n2', 0)).chunks();
    return () => chunks.next();
  },
  watch: (clock, carry) => {
    const poll = async (_node, _method, body) => {
      const value = await carry(decodeChangesRequest(body).bytesMax);
      const changes = [{ kind: 'put', key: Uint8Array.of(1), value, version: position, expiresAtMs: 0 }];
      return encodeGroupChanges([
        { group: 1, status: 'ok', position, appliedIndex: 9, entries: [{ ...position, changes }] },
      ]);
    };
    const client = new ReplicaClient({ clock, peers: { nodeId: 'n1' }, routes: { poll } });
    return () => client.read('n2', { waitMs: 0, bytesMax: MIB / 2, ranges: NO_RANGES, groups: [] }, Infinity);
  },
};

const measure = async (kind, { roundTripMs, mibPerSecond = 1000, readers = 1, totalMib = 100 }) => {
  const clock = new VirtualClock();
  let [total, inflight, peak, freeMs, endMs] = [0, 0, 0, 0, 0];
  const read = await READERS[kind](clock, async (bytes) => {
    inflight += bytes;
    peak = Math.max(peak, inflight);
    freeMs = Math.max(freeMs, clock.monotonic()) + (1000 * bytes) / MIB / mibPerSecond;
    await sleep(clock, freeMs + roundTripMs - clock.monotonic());
    inflight -= bytes;
    total += bytes;
    endMs = clock.monotonic();
    return DATA.subarray(0, bytes);
  });
  const loops = Array.from({ length: readers }, async () => {
    while (total < totalMib * MIB) await read();
  });
  await Promise.all([...loops, clock.advanceAsync(60_000)]);
  return { rate: (1000 * total) / MIB / endMs, peakMib: peak / MIB };
};

test.each(Object.keys(READERS))('a %s fills a long link, and stays small on a short or narrow one', async (kind) => {
  const { rate, peakMib } = await measure(kind, { roundTripMs: 60 });
  expect(rate).toBeGreaterThan(44);
  expect(peakMib).toBeLessThanOrEqual(6);
  for (const link of [{ roundTripMs: 1 }, { roundTripMs: 60, mibPerSecond: 1 }]) {
    expect((await measure(kind, { ...link, totalMib: 12 })).peakMib).toBeLessThanOrEqual(2);
  }
});

test('only a few of many watches read in large responses', async () => {
  expect((await measure('watch', { roundTripMs: 60, readers: 16 })).peakMib).toBeLessThan(20);
});
