// An idle process releases memory once, and again only after the next load. It keeps its optimized code.
import { createHook } from 'node:async_hooks';
import { execFile } from 'node:child_process';
import { performance } from 'node:perf_hooks';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { retainTickObject } from '../../../src/adapters/process/heap-settings.js';
import { garbageCollector, releaseMemoryWhenIdle } from '../../../src/adapters/process/idle-collector.js';
import { memoryOptions } from '../../../src/adapters/process/memory-options.js';

const CHECK_MS = 5_000;
/** In checks. */
const MINUTE = 12;
const ROUND = ['release', 'incremental'];

let busyShare = 0;
const checks = (count: number) => vi.advanceTimersByTimeAsync(count * CHECK_MS);

/** The event loop's active and idle time so far. */
let loop = { active: 0, idle: 0 };

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'setTimeout'] });
  busyShare = 0;
  loop = { active: 0, idle: 0 };
  setInterval(() => {
    loop.active += 100 * busyShare;
    loop.idle += 100 * (1 - busyShare);
  }, 100);
  vi.spyOn(performance, 'eventLoopUtilization').mockImplementation((start = { active: 0, idle: 0 }) => {
    const [active, idle] = [loop.active - start.active, loop.idle - start.idle];
    return { active, idle, utilization: active / (active + idle) };
  });
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

/** Starts the steps on a node whose `work` the test may raise. `done` lists its releases and collections. */
const watchNode = ({ heapMib = 40, pauseMs = 0, release = async () => {} } = {}) => {
  const node = { done: [], work: 0 };
  const releaseMemory = () => {
    node.done.push('release');
    return release();
  };
  const collect = (options) => {
    node.done.push(options.flavor ?? 'incremental');
    loop.active += pauseMs;
  };
  releaseMemoryWhenIdle({ releaseMemory, workDone: () => node.work }, collect, () => heapMib * 2 ** 20);
  return node;
};

test('releases and then collects after an idle period, and again after the next load', async () => {
  const { done } = watchNode();
  for (const expected of [ROUND, [...ROUND, ...ROUND]]) {
    busyShare = 0.5;
    await checks(10);
    busyShare = 0.01;
    await checks(2);
    expect(done).toEqual(expected.slice(0, -2));
    await checks(1);
    expect(done).toEqual(expected);
  }
});

test('collects also if the storage could not release its memory', async () => {
  const { done } = watchNode({ release: () => Promise.reject(new Error('no space')) });
  await checks(3);
  expect(done).toEqual(ROUND);
});

test.each([0, 700])('returns the free pages once, within ten minutes, if a collection takes %i ms', async (pauseMs) => {
  const { done } = watchNode({ pauseMs });
  await checks(8 * MINUTE);
  expect(done).toEqual(ROUND);
  await checks(1.5 * MINUTE);
  expect(done).toEqual([...ROUND, 'last-resort']);
  await checks(30 * MINUTE);
  expect(done).toEqual([...ROUND, 'last-resort']);
});

test('a trickle of requests keeps the optimized code for as long as it lasts', async () => {
  const node = watchNode();
  for (let i = 0; i < 10; i++) {
    node.work++;
    await checks(5 * MINUTE);
  }
  expect(node.done).toEqual(ROUND);
  await checks(5 * MINUTE);
  expect(node.done).toEqual([...ROUND, 'last-resort']);
});

test('background work postpones the return of the pages only while it lasts', async () => {
  const { done } = watchNode();
  busyShare = 0.3;
  await checks(20 * MINUTE);
  expect(done).toEqual([]);
  busyShare = 0;
  await checks(4);
  expect(done).toEqual([...ROUND, 'last-resort']);
});

test('omits the longer pause if the live heap is large', async () => {
  const { done } = watchNode({ heapMib: 600 });
  await checks(20 * MINUTE);
  expect(done).toEqual(ROUND);
});

test('the retained entry of the nextTick queue survives a collection, unlike others', async () => {
  const entries = [];
  const hook = createHook({ init: (_id, _type, _trigger, entry) => entries.push(new WeakRef(entry)) }).enable();
  retainTickObject();
  process.nextTick(() => {});
  hook.disable();
  await new Promise(setImmediate);
  garbageCollector()();
  expect(entries.map((entry) => entry.deref() !== undefined)).toEqual([true, false]);
});

/** Optimizes a function that uses a short-lived class, collects with V8's real collector, and reports what is left. */
const AFTER_COLLECTION = `
  const { collectIncrementally, garbageCollector, prepareHeap } = await import(process.argv[1]);
  prepareHeap();
  const collect = garbageCollector();
  // V8 marks incrementally only in a heap of some size. Collecting it now leaves no collection in progress.
  globalThis.live = Array.from({ length: 200_000 }, (_, id) => ({ id }));
  collect();
  class Request { constructor(id) { this.id = id; this.body = [id]; } }
  const serve = (id) => { globalThis.last = new Request(id); const { body } = last; last = 0; return body.length; };
  // V8 retains a hidden class only if it has marked the constructor, which a module's classes are early.
  globalThis.exported = [Request, serve];
  %PrepareFunctionForOptimization(serve);
  for (let id = 0; id < 50; id++) serve(id);
  %OptimizeFunctionOnNextCall(serve);
  serve(0);
  let garbage = {};
  const wasFreed = new Promise((resolve) => (globalThis.registry = new FinalizationRegistry(resolve)).register(garbage));
  garbage = undefined;
  const alive = setInterval(() => {}, 1000);
  await new Promise(setImmediate);
  if (process.argv[2] === 'forced') collect();
  else collectIncrementally(collect);
  await wasFreed;
  clearInterval(alive);
  console.log(%ActiveTierIsTurbofan(serve) ? 'optimized' : 'discarded');
`;

test.each([
  ['incremental', 'optimized'],
  ['forced', 'discarded'],
])('V8 knows our flags, and after the %s collection has freed the garbage, the code is %s', async (kind, expected) => {
  vi.useRealTimers();
  const stdin = {
    contents: "export * from './idle-collector.js'; export * from './heap-settings.js';",
    resolveDir: fileURLToPath(new URL('../../../src/adapters/process', import.meta.url)),
  };
  const { outputFiles } = await build({ stdin, bundle: true, write: false, platform: 'node', format: 'esm' });
  // V8 decides what to retain without waiting for its marking threads, which may not have reached the class yet.
  const options = memoryOptions(['--no-concurrent-marking', '--allow-natives-syntax']);
  const args = [...options, '--input-type=module', '-e', AFTER_COLLECTION];
  const module = `data:text/javascript,${encodeURIComponent(outputFiles[0].text)}`;
  expect(await promisify(execFile)(process.execPath, [...args, module, kind])).toEqual({
    stdout: `${expected}\n`,
    stderr: '',
  });
});
