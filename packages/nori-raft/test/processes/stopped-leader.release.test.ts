// A leader that was paused, as by a debugger or a VM migration, resumes without knowing that it was replaced. It must
// not serve reads from its old state, whether they arrived before or after it resumed. Its clock is as slow, and the
// others' as fast, as `maxClockDrift` allows.
import { Rng } from 'nori-testkit';
import { afterEach, expect, test } from 'vitest';
import { expectLinearizable, historyOf } from './judge.js';
import { freshValue, MapClient } from './map-client.js';
import { NUMBERS, ProcessCluster } from './process-cluster.js';

const ROUNDS = 4;
const READERS = 40;

let cluster: ProcessCluster | undefined;

afterEach(async () => {
  await cluster?.close();
  cluster = undefined;
});

test('a leader that was paused while another took over serves no stale read', {
  timeout: 90_000,
}, async () => {
  cluster = await ProcessCluster.start({ groups: 1, clockRates: [0.96, 1.04, 1.04] });
  const one = cluster;
  const rng = new Rng(1);
  const writer = new MapClient(one, rng.fork(), 0);
  writer.timeoutMs = 20_000;
  const readers = Array.from({ length: READERS }, (_, i) => new MapClient(one, rng.fork(), i + 1));
  for (const reader of readers) reader.timeoutMs = 0;
  for (let round = 0; round < ROUNDS; round++) {
    await writer.write(0, { f: 'put', key: 'x', value: freshValue() });
    // Leadership eventually returns to the first node, which is preferred.
    while (!(await one.state(1))!.leading.includes(0));
    const before = freshValue();
    await writer.write(0, { f: 'put', key: 'x', value: before });
    const leaseReads = async () => (await one.state(1))!.leaseReads;
    const count = await leaseReads();
    // Wait for a lease. Without one, the leader serves reads through a heartbeat round.
    do expect(await writer.read(0, 'x', 'lease', 1)).toBe(before);
    while ((await leaseReads()) === count);
    one.node(1)!.signal('SIGSTOP');
    const after = freshValue();
    expect(await writer.write(0, { f: 'put', key: 'x', value: after })).toBe(true);
    // These requests wait in the IPC channel until the process resumes.
    const reads = readers.map((reader, i) => reader.read(0, 'x', i % 4 === 0 ? 'index' : 'lease', 1));
    one.node(1)!.signal('SIGCONT');
    for (const value of await Promise.all(reads)) expect([after, undefined]).toContain(value);
    for (const number of NUMBERS) expect(await writer.read(0, 'x', 'index', number)).toBe(after);
  }
  expectLinearizable(historyOf(writer, ...readers));
});
