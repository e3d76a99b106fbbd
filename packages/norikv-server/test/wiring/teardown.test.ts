// A graceful stop and a failed start of a single node, with a host that records what is closed.
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import { expect, test } from 'vitest';
import { loadConfig } from '../../src/config/load.js';
import { type InspectingHost, type RunningNode, startNodeOn } from '../../src/node.js';
import { silentLogger } from '../../src/ports/logger.js';
import { Subsystems } from '../../src/wiring/subsystems.js';
import { systemHost } from '../../src/wiring/system-host.js';

const FAILURE = new Error('Injected failure');

/** @param failing the steps that throw */
const start = async (fs: MemoryFileSystem, steps: string[], failing: readonly string[] = []): Promise<RunningNode> => {
  const step = (name: string): void => {
    steps.push(name);
    if (failing.includes(name)) throw FAILURE;
  };
  const host: InspectingHost = {
    ...systemHost,
    ports: () => ({
      rpcAddress: '127.0.0.1:7447',
      httpAddress: '127.0.0.1:8080',
      listen: async () => step('listen'),
      drain: async () => step('drain'),
      close: async () => step('close listeners'),
    }),
    watchProcess: () => {
      step('start sampling');
      return () => step('stop sampling');
    },
  };
  const flags = { 'data-dir': '/data', 'ballast-mb': '0' };
  const { config } = await loadConfig({ flags, env: {}, readText: async () => '' });
  return startNodeOn(host, config, { logger: silentLogger, fs, executor: inlineExecutor(fs) });
};

test('a graceful stop begins at once, drains once, and releases the data directory', async () => {
  const fs = new MemoryFileSystem();
  const steps: string[] = [];
  const node = await start(fs, steps);
  const stopped = node.stop('test');
  expect(steps).toEqual(['listen', 'start sampling', 'stop sampling']);
  await Promise.all([stopped, node.stop('test')]);
  expect(steps.slice(3)).toEqual(['drain']);
  await (await start(fs, [])).stop('test');
});

test.each([
  ['the listeners', ['listen'], ['listen', 'close listeners']],
  ['its last step', ['start sampling'], ['listen', 'start sampling', 'close listeners']],
  ['its teardown too', ['start sampling', 'close listeners'], ['listen', 'start sampling', 'close listeners']],
])('a start that fails in %s does not drain, and releases the data directory', async (_when, failing, expected) => {
  const fs = new MemoryFileSystem();
  const steps: string[] = [];
  await expect(start(fs, steps, failing)).rejects.toBe(FAILURE);
  expect(steps).toEqual(expected);
  await (await start(fs, [])).stop('test');
});

test.each([
  [true, ['background', 'first reader', 'second reader', 'background done', 'store']],
  [false, ['background', 'background done', 'first reader', 'second reader', 'store']],
])('subsystems close by stage, and the store waits for background work (graceful: %s)', async (isGraceful, order) => {
  const steps: string[] = [];
  const step = (name: string) => (): void => void steps.push(name);
  const background = async (): Promise<void> => {
    steps.push('background');
    await new Promise(setImmediate);
    steps.push('background done');
  };
  const subsystems = new Subsystems();
  subsystems.add({ close: { store: step('store'), readers: step('first reader') } });
  subsystems.add({ close: { readers: step('second reader'), background } });
  await subsystems.close({ isGraceful, sinceMs: 0 });
  expect(steps).toEqual(order);
});
