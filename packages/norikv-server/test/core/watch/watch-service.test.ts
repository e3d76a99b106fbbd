import { RecordingMeter } from 'nori-observe';
import { VirtualClock } from 'nori-testkit';
import { loadKeyHasher } from 'norikv-protocol';
import { expect, test } from 'vitest';
import { QuorumSignal } from '../../../src/core/cluster/quorum-signal.js';
import { Router } from '../../../src/core/requests/router.js';
import { ReplicaClient } from '../../../src/core/watch/replica-client.js';
import { WatchService } from '../../../src/core/watch/watch-service.js';
import { evenRanges, SHARD_COUNT } from '../../../src/domain/cluster/groups.js';
import { limitsOf } from '../../../src/domain/memory-limits.js';
import { queryOf } from '../../wiring/watcher.js';
import { ALONE, locatorOf } from '../fixture.js';

const unused = (): never => {
  throw new Error('not part of this test');
};

test('counts the open watches, and refuses those beyond the limit until one is closed', async () => {
  const meter = new RecordingMeter();
  const server = { locate: unused, pin: unused, read: unused };
  const service = new WatchService({
    router: new Router(await loadKeyHasher(), evenRanges(SHARD_COUNT, 4)),
    clusterId: new Uint8Array(16),
    client: new ReplicaClient({
      clock: new VirtualClock(),
      server,
      peers: { nodeId: 'n1', membersOf: () => [] },
      routes: undefined,
    }),
    leaders: locatorOf(ALONE, undefined, new VirtualClock()),
    routes: undefined,
    confirmUsers: unused,
    hasOutdatedUsers: () => false,
    operations: { get: unused, scan: unused },
    refusal: unused,
    featureLevel: unused,
    quorum: new QuorumSignal(),
    clock: new VirtualClock(),
    meter,
    memoryLimits: { ...limitsOf({}), watches: 2 },
  });
  const open = () => service.open(queryOf({ keys: ['k'] }));
  const [first] = [open(), open()];
  await expect(open().next()).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
  expect(meter.value('admission_refused_total', { reason: 'full' })).toBe(1);
  const pending = first.next();
  first.close();
  await expect(pending).rejects.toMatchObject({ code: 'CANCELLED' });
  expect(meter.value('kv_watches')).toBe(1);
  open();
  expect(meter.value('kv_watches')).toBe(2);
});
