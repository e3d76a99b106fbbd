// Several instances of a component report to one registry.
import { MemoryFileSystem } from 'nori-io/memory';
import { until } from 'nori-testkit';
import { expect, onTestFinished, test } from 'vitest';
import { Lsm } from '../../packages/nori-lsm/src/index.js';
import { RecordingMeter } from '../../packages/nori-observe/src/index.js';
import { RaftMetrics } from '../../packages/nori-raft/src/multi/metrics.js';
import { Swim } from '../../packages/nori-swim/src/index.js';
import { Wal } from '../../packages/nori-wal/src/index.js';

test('logs add up their segments, and a reopened log counts once', async () => {
  const meter = new RecordingMeter();
  const fs = new MemoryFileSystem();
  const open = (dir) => Wal.open({ dir, fs, meter, segmentBytesMax: 4096 });
  const [long, short] = [await open('/long'), await open('/short')];
  for (const wal of [long, long, long, short]) await wal.append(new Uint8Array(3000));
  expect(meter.value('wal_segments')).toBe(4);
  await long.close();
  expect(meter.value('wal_segments')).toBe(1);
  await short.close();
  const again = await open('/long');
  expect(meter.value('wal_segments')).toBe(3);
  await again.close();
});

test('databases add up their tables, and report the most runs in L0', async () => {
  const meter = new RecordingMeter();
  const open = () => Lsm.open({ dir: '/db', fs: new MemoryFileSystem(), meter, autoCompact: false });
  const [a, b] = [await open(), await open()];
  for (const db of [a, a, b]) await db.put('k', 'v').then(() => db.flush());
  const gauges = () => [meter.value('lsm_sstables'), meter.value('lsm_l0_runs')];
  expect(gauges()).toEqual([3, 2]);
  await a.close();
  expect(gauges()).toEqual([1, 1]);
  await b.close();
});

test('Raft nodes add up their groups, and report the highest term', () => {
  const meter = new RecordingMeter();
  const [first] = [7, 3].map((term) => {
    const metrics = new RaftMetrics(meter, () => 0);
    metrics.event({ type: 'raft.role_changed', groupId: 1, role: 'leader', term, leader: 1 });
    return metrics;
  });
  const gauges = () => [meter.value('raft_groups'), meter.value('raft_term_max')];
  expect(gauges()).toEqual([2, 7]);
  first.end();
  expect(gauges()).toEqual([1, 3]);
});

test('members add up their peers', async () => {
  const meter = new RecordingMeter();
  const a = await Swim.start({ id: 'a', bind: '127.0.0.1:0', meter });
  const b = await Swim.start({ id: 'b', bind: '127.0.0.1:0', meter, seeds: [a.address] });
  onTestFinished(() => Promise.all([a.close(), b.close()]));
  await until(() => meter.value('swim_members') === 2);
  await b.close();
  expect(meter.value('swim_members')).toBe(1);
});
