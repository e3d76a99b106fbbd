// Gathering remote parts of a page, including groups that two nodes serve and groups that none does.
import fc from 'fast-check';
import { systemClock } from 'nori-io';
import { loadKeyHasher } from 'norikv-protocol';
import { beforeAll, expect, test } from 'vitest';
import { Router } from '../../../src/core/requests/router.js';
import { ScanCoverage } from '../../../src/core/scan/scan-coverage.js';
import { ScanGathering } from '../../../src/core/scan/scan-gathering.js';
import type { PartContext } from '../../../src/core/scan/scan-part.js';
import type { Store } from '../../../src/core/store/store.js';
import { asGroupId, evenRanges, type GroupId, groupIdAt } from '../../../src/domain/cluster/groups.js';
import {
  decodePartRequest,
  decodePartResponse,
  encodePartRequest,
  encodePartResponse,
  GroupSet,
  type PartRequest,
  type PartResponse,
} from '../../../src/domain/peer-calls/scan-part.js';
import { ALONE, locatorOf, scanQuery, text, utf8 } from '../fixture.js';

const SHARDS = 16;
let router: Router;

/** This node leads no group, and none of its groups is blank. */
const idle = {
  reads: { shared: { lastMs: 0 } },
  log: { mayLead: () => false },
  leads: () => false,
  isBlank: () => false,
  isActive: () => true,
  damage: { revision: 0 },
  storage: { snapshots: { emptied: new Set() }, scanCursor: () => ({ advance: () => {}, close: () => {} }) },
} as unknown as Store;

beforeAll(async () => {
  router = new Router(await loadKeyHasher(), evenRanges(SHARDS, SHARDS));
});

const groupOf = (key: string): GroupId => router.groupOf(utf8(key));
const groups = (...numbers: readonly number[]): GroupSet => {
  const set = GroupSet.ofSize(SHARDS);
  for (const number of numbers) set.add(asGroupId(number));
  return set;
};
const all = Array.from({ length: SHARDS }, (_, groupIndex) => groupIdAt(groupIndex));

const answer = (keys: readonly string[], change: Partial<PartResponse> = {}): PartResponse => ({
  served: groups(),
  blank: groups(),
  resume: undefined,
  entries: [...keys]
    .sort()
    .map((key) => ({ key: utf8(key), value: utf8(`value of ${key}`), version: { term: 3, index: 7 } })),
  ...change,
});

type Script = (request: PartRequest, count: number) => PartResponse | Error | undefined;

/** Gathers from nodes that respond as scripted (undefined: never), and resolves with the page. */
const gather = async (scripts: Readonly<Record<string, Script>>, deadlineInMs = 10_000) => {
  const counts = new Map<string, number>();
  const context: PartContext = {
    router,
    store: idle,
    clock: systemClock,
    leaders: locatorOf(ALONE, undefined, systemClock),
    peers: {
      nodeId: 'n1',
      reachable: () => Object.keys(scripts),
      membersOf: () => ['n1', 'n2', 'n3'],
      initialMembersOf: () => ['n1', 'n2', 'n3'],
      forward: () => Promise.reject(new Error('nothing is passed on here')),
      readIndexes: () => Promise.reject(new Error('no replica is followed here')),
      scanPart: async (nodeId, request) => {
        const count = (counts.get(nodeId) ?? 0) + 1;
        counts.set(nodeId, count);
        const part = scripts[nodeId]!(decodePartRequest(request), count);
        if (part instanceof Error) throw part;
        return part === undefined ? new Promise<never>(() => {}) : encodePartResponse(part);
      },
    },
  };
  const query = scanQuery({ deadlineMs: systemClock.monotonic() + deadlineInMs });
  const coverage = new ScanCoverage(all, SHARDS, context.peers);
  const range = { lower: undefined, lowerExclusive: false, upper: undefined, upperExclusive: false, reverse: false };
  const question = { ...range, consistency: 'lease', maxStalenessMs: 0, limit: 100, bytesMax: 1_000_000 } as const;
  const gathering = new ScanGathering(context, query, { ...question, withExpiry: false }, coverage);
  try {
    gathering.request();
    const merged = await gathering.finish();
    return {
      keys: merged.entries.map(({ key }) => text(key)),
      resume: merged.resume && text(merged.resume),
      counts,
    };
  } finally {
    gathering.close();
  }
};

test('part requests and responses round-trip', async () => {
  const bytes = fc.uint8Array({ minLength: 1, maxLength: 20 });
  const set = fc.uint8Array({ minLength: 4, maxLength: 4 }).map((bits) => new GroupSet(bits));
  const request: fc.Arbitrary<PartRequest> = fc.record({
    groups: set,
    consistency: fc.constantFrom('lease', 'linearizable', 'stale_ok'),
    maxStalenessMs: fc.nat(),
    reverse: fc.boolean(),
    limit: fc.integer({ min: 1, max: 10_000 }),
    bytesMax: fc.nat(),
    timeoutMs: fc.nat(),
    lower: bytes,
    lowerExclusive: fc.boolean(),
    upper: fc.constant(undefined),
    upperExclusive: fc.constant(false),
    withExpiry: fc.boolean(),
  });
  const version = fc.record({ term: fc.maxSafeNat(), index: fc.maxSafeNat() });
  const entries = fc.array(fc.record({ key: bytes, value: fc.uint8Array({ maxLength: 50 }), version }));
  const part = fc.record({ served: set, blank: set, resume: fc.option(bytes, { nil: undefined }), entries });
  await fc.assert(
    fc.property(request, part, (asked, answered) => {
      expect(decodePartRequest(encodePartRequest(asked))).toEqual(asked);
      const delegated = { ...asked, isShare: true, indexes: [{ group: asGroupId(3), index: 9, timeMs: 2 ** 41 }] };
      expect(decodePartRequest(encodePartRequest(delegated))).toEqual(delegated);
      expect(decodePartResponse(encodePartResponse(answered))).toEqual(answered);
      const encoded = encodePartResponse(answered);
      for (let cut = 0; cut < encoded.length; cut++) {
        expect(() => decodePartResponse(encoded.subarray(0, cut))).toThrow(RangeError);
      }
    }),
    { numRuns: 50 },
  );
});

test('a group set iterates over its members in order', async () => {
  await fc.assert(
    fc.property(fc.uniqueArray(fc.integer({ min: 1, max: 1024 })), (numbers) => {
      const set = GroupSet.ofSize(1024);
      for (const number of numbers) set.add(asGroupId(number));
      expect([...set]).toEqual([...numbers].sort((a, b) => a - b));
    }),
  );
});

test('parts are merged in order, and the page ends where one of them does', async () => {
  const even = groups(...all.filter((group) => group % 2 === 0));
  const odd = groups(...all.filter((group) => group % 2 === 1));
  const keys = Array.from({ length: 20 }, (_, i) => `k${String(i).padStart(2, '0')}`);
  const [evens, odds] = [0, 1].map((rest) => keys.filter((key) => groupOf(key) % 2 === rest));
  const whole = await gather({
    n2: () => answer(evens!, { served: even }),
    n3: () => answer(odds!, { served: odd }),
  });
  expect(whole).toMatchObject({ keys, resume: undefined });
  const some = odds!.slice(0, 3);
  const cut = await gather({
    n2: () => answer(evens!, { served: even }),
    n3: () => answer(some, { served: odd, resume: utf8(some[2]!) }),
  });
  expect(cut).toMatchObject({ keys: keys.filter((key) => key <= some[2]!), resume: some[2] });
});

test('a leaderless group counts as empty only if a majority of its initial replicas were never created', async () => {
  const rest = all.slice(1);
  const found = await gather({
    n2: () => answer([], { served: groups(...rest), blank: groups(1) }),
    n3: (_request, count) => answer([], { blank: count < 3 ? groups() : groups(1) }),
  });
  expect(found.keys).toEqual([]);
  expect(found.counts.get('n3')).toBe(3);
  await expect(
    gather(
      {
        n2: () => answer([], { served: groups(...rest), blank: groups(1) }),
        n4: () => answer([], { blank: groups(1) }),
      },
      200,
    ),
  ).rejects.toMatchObject({ code: 'DEADLINE_EXCEEDED' });
});

test('if two nodes read a group, only the first response counts', async () => {
  const keys = Array.from({ length: 30 }, (_, i) => `k${String(i).padStart(2, '0')}`);
  const half = all.slice(0, 8);
  const [lower, upper] = [true, false].map((isLower) => keys.filter((key) => groupOf(key) <= 8 === isLower));
  const [, ...others] = lower!;
  const found = await gather({
    n2: () => answer(lower!, { served: groups(...half) }),
    // This node led all groups a moment later, when one key had been deleted and another added.
    n3: () => answer([...others, ...upper!], { served: groups(...all) }),
  });
  expect(found.keys).toEqual(keys);
});

test('an unresponsive node does not delay groups that have a new leader', async () => {
  const half = groups(...all.slice(0, 8));
  const found = await gather({
    n2: () => undefined,
    n3: (_request, count) => answer([], { served: count === 1 ? half : groups(...all) }),
  });
  expect(found.keys).toEqual([]);
  expect(found.counts.get('n2')).toBe(1);
});

test('a retry requests only the groups that are still open', async () => {
  const asked: number[][] = [];
  await gather({
    n2: (request, count) => {
      asked.push([...request.groups]);
      return count === 1 ? answer([], { served: groups(...all.slice(0, 14)) }) : answer([], { served: request.groups });
    },
  });
  expect(asked).toEqual([all, [15, 16]]);
});

test('a failure names the groups and the cause', async () => {
  await expect(gather({ n2: () => new Error('n2 is broken') }, 1500)).rejects.toMatchObject({
    code: 'DEADLINE_EXCEEDED',
    message: expect.stringMatching(/16 of the Raft groups, including group 1,.*n2 is broken/),
  });
});

test('a part that ends at a key of a group that another node has served does not hide that key', async () => {
  const keys = Array.from({ length: 30 }, (_, i) => `k${String(i).padStart(2, '0')}`);
  const served = groups(...all.slice(0, 8));
  const lower = keys.filter((key) => served.has(groupOf(key)));
  for (const last of lower) {
    const upToLast = keys.filter((key) => key <= last);
    const found = await gather({
      n2: () => answer(lower, { served }),
      n3: () => answer(upToLast, { served: groups(...all), resume: utf8(last) }),
    });
    expect(found).toMatchObject({ keys: upToLast, resume: last });
  }
});
