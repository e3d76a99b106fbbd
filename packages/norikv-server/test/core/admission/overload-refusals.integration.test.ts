// Each full queue of a real store refuses alike: health sees it, and the SDKs back off.
import { MemoryFileSystem } from 'nori-io/memory';
import { MetricRegistry } from 'nori-observe';
import { expect, onTestFinished, test, vi } from 'vitest';
import { OVERLOAD_MS } from '../../../../norikv-client/src/common/retry.js';
import { readHealthCounters } from '../../../src/adapters/telemetry/monitoring-input.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { get, HeldClock, openFixture, put, scanQuery } from '../fixture.js';
import { diagnose } from '../health/support.js';

const LARGE = 'x'.repeat(1024 * 1024);
const times = (count, run) => Array.from({ length: count }, (_, i) => run(i));

const holdWrites = ({ store, log }) => {
  vi.spyOn(log, 'allowance').mockReturnValue(0);
  return () => store.refuseWrites(new NodeError('UNAVAILABLE', 'The test has ended.'));
};

/** Each returns its requests, and a function that ends those that wait. */
const FLOODS = {
  'gets that wait for the disk': async ({ node, fs }) => {
    await node.flush();
    let release = () => {};
    const held = new Promise((resolve) => (release = resolve));
    fs.onRead = (path) => (path.endsWith('.sst') ? held : undefined);
    return [times(17_000, () => get(node, 'k')), release];
  },
  scans: ({ node }) => [times(1100, () => node.scan(scanQuery()))],
  'reads that wait for a quorum': ({ store }) => {
    const [group] = store.activeGroups();
    return [times(66_000, () => store.reads.barrier(group))];
  },
  'writes that wait for the log': (fixture) => {
    const end = holdWrites(fixture);
    return [times(70, () => put(fixture.node, 'k', LARGE)), end];
  },
  'paced writes': (fixture) => {
    const end = holdWrites(fixture);
    vi.spyOn(fixture.log, 'pacedRate').mockReturnValue(1000);
    return [times(3, () => put(fixture.node, 'k', LARGE)), end];
  },
};

test.each(Object.keys(FLOODS))('too many %s are refused as overload (rule 24)', { timeout: 30_000 }, async (name) => {
  const meter = new MetricRegistry();
  const fs = new MemoryFileSystem();
  const disk = { blockCacheBytes: 0, tableReads: { diskReads: 'async', concurrentReadsMax: 1024 } };
  const fixture = await openFixture({ fs, meter, clock: new HeldClock(), groupCount: 2, ...disk });
  onTestFinished(() => fixture.store.close({ flush: false }));
  await put(fixture.node, 'k', 'v');
  const sample = (monotonicMs) => ({ monotonicMs, measures: readHealthCounters(meter, new Float64Array(0), 0) });
  const before = sample(0);

  const [requests, end] = await FLOODS[name](fixture);
  const errors = [];
  const settled = Promise.all(requests.map((request) => request.catch((error) => errors.push(error))));
  for (let i = 0; i < 10; i++) {
    await new Promise((resolve) => setImmediate(resolve));
    fixture.store.writes.pause()();
  }
  const refusals = [...errors];
  const after = sample(1000);
  end?.();
  await settled;

  expect(new Set(refusals.map(({ code }) => code))).toEqual(new Set(['RESOURCE_EXHAUSTED']));
  expect.soft(Math.min(...refusals.map(({ retryAfterMs }) => retryAfterMs))).toBeGreaterThanOrEqual(OVERLOAD_MS);
  expect.soft(after.measures.overloadRefusals).toBe(refusals.length);
  expect(
    diagnose(6, (second) => ({
      measures: { overloadRefusals: second * (after.measures.overloadRefusals - before.measures.overloadRefusals) },
    })),
  ).toMatchObject([{ code: 'OVERLOADED' }]);
});
