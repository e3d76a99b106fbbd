// Keys-only scans, counts and prefix deletes of every SDK over many pages of a real node.
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { systemClock as clock } from '../../packages/nori-io/src/index.js';
import { MemoryFileSystem } from '../../packages/nori-io/src/memory.js';
import { inlineExecutor } from '../../packages/nori-lsm/src/index.js';
import { NoriClient } from '../../packages/norikv-client/src/index.js';
import { ScanSlicer } from '../../packages/norikv-server/src/core/scan/scan-slicer.js';
import { loadConfig, silentLogger as logger, startNode } from '../../packages/norikv-server/src/index.js';
import { lacking } from '../support/prerequisites.js';
import { root } from '../support/workspace.js';
import { CLIENTS, TASK_TIMEOUT_MS } from './clients.js';
import { Driver } from './driver.js';
import { Session } from './session.js';

const timeoutMs = 120_000;
const keysOf = (prefix: string, length: number): string[] => Array.from({ length }, (_, i) => prefix + (10_000 + i));
/** More than the largest page. */
const MANY = keysOf('many:', 10_100);
/** A run of deleted keys, and then enough keys for several batches of deletes. */
const [GAP, AFTER_GAP] = [keysOf('{sparse}a', 5_000), keysOf('{sparse}b', 1_100)];

const tested = CLIENTS.filter(({ toolchain }) => !(toolchain && lacking(toolchain.isUsable(), toolchain.remedy)));
beforeAll(() => Promise.all(tested.map(({ toolchain }) => toolchain?.build())), TASK_TIMEOUT_MS);

const checkEverySdk = async (address: string, checkGap: () => Promise<void>): Promise<void> => {
  const own = await NoriClient.connect({ endpoints: [address], timeoutMs });
  onTestFinished(() => own.close());
  const store = (keys: readonly string[]) => Promise.all(keys.map((key) => own.put(key, 'value')));
  await store(MANY);

  const sessions = new Map<string, Session>();
  for (const { name, driver: command } of tested) {
    const driver = new Driver(command, root, []);
    onTestFinished(async () => void (await driver.end()));
    const db = new Session(await driver.connect({ endpoints: [address], consistency: 'stale', timeoutMs }));
    sessions.set(name, db);
    // A scan seeks past a gap that an earlier one has passed, so each SDK gets a new one.
    await store([...GAP, ...AFTER_GAP]);
    await Promise.all(GAP.map((key) => own.delete(key)));
    await checkGap();
    for (const [prefix, keys] of Object.entries({ 'many:': MANY, '{sparse}': AFTER_GAP })) {
      const range = { prefix, consistency: 'lease' };
      const { entries } = await db.call({ op: 'scan', keysOnly: true, ...range });
      expect(entries, name).toEqual(keys.map((key) => ({ key })));
      expect(await db.call({ op: 'count', ...range }), name).toEqual({ count: keys.length });
    }
    expect(await db.call({ op: 'deletePrefix', prefix: '{sparse}' }), name).toEqual({ deleted: AFTER_GAP.length });
    expect(await own.count({ prefix: '{sparse}' }), name).toBe(0);

    await db.fails({ op: 'deletePrefix', prefix: 'many:', cancelled: true }, 'CANCELLED');
  }

  expect(await own.deletePrefix('many:')).toBe(MANY.length);
  for (const [name, db] of sessions) {
    await store(['a', 'z']);
    await db.fails({ op: 'deletePrefix', prefix: '' }, 'INVALID_ARGUMENT');
    expect(await db.call({ op: 'deletePrefix', prefix: '', all: true }), name).toEqual({ deleted: 2 });
    expect(await db.call({ op: 'count', consistency: 'lease' }), name).toEqual({ count: 0 });
  }
};

test('every SDK follows the full, short and empty pages of a node', { timeout: TASK_TIMEOUT_MS }, async () => {
  // Each page has used up its time from the start, which otherwise takes millions of keys.
  const spent = vi.spyOn(ScanSlicer.prototype, 'maySkip', 'get').mockReturnValue(false);
  onTestFinished(() => spent.mockRestore());
  const flags = { 'data-dir': '/data', 'rpc-addr': '127.0.0.1:0', 'http-addr': '127.0.0.1:0', 'ballast-mb': '0' };
  const { config } = await loadConfig({ flags, env: {}, readText: async () => '' });
  const fs = new MemoryFileSystem();
  const node = await startNode(config, { logger, fs, clock, executor: inlineExecutor(fs) });
  onTestFinished(() => node.stop('the test is over'));
  await checkEverySdk(node.rpcAddress, async () => {
    const response = await fetch(`http://${node.rpcAddress}/norikv.v1.Kv/Scan`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ prefix: btoa('{sparse}'), keysOnly: true }),
    });
    expect(await response.json(), 'the first page is empty').toEqual({ nextToken: expect.any(String) });
  });
});
