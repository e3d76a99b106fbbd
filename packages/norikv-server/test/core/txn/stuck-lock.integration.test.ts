// A real node reports a lock whose home does not respond, in its health and its metrics.
import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import { expect, onTestFinished, test, vi } from 'vitest';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { startNodeOn } from '../../../src/node.js';
import { silentLogger } from '../../../src/ports/logger.js';
import { testConfig } from '../../../src/testing/test-config.js';
import type { StartedParts } from '../../../src/wiring/services.js';
import { systemHost } from '../../../src/wiring/system-host.js';
import { putOf, txnOf } from '../txns.js';

const WAIT = { timeout: 30_000, interval: 200 };

test('a lock that waits for its home is a critical problem that names the home', { timeout: 60_000 }, async () => {
  const config = testConfig([{ rpc: 0, http: 0, peer: 0, gossip: 0 }], 0, 'n1', '/data', undefined);
  const fs = new MemoryFileSystem();
  let parts: Readonly<StartedParts> = {};
  const inspect = (started: Readonly<StartedParts>): void => {
    parts = started;
  };
  const dependencies = { logger: silentLogger, fs, executor: inlineExecutor(fs, { clock: systemClock }) };
  const node = await startNodeOn({ ...systemHost, inspect }, { ...config, replicationGroups: 2 }, dependencies);
  onTestFinished(() => node.stop('test'));
  const read = async (path: string): Promise<string> => (await fetch(`http://${node.httpAddress}${path}`)).text();
  const ageSeconds = async () => Number(/^norikv_txn_oldest_lock_age_seconds (\S+)/m.exec(await read('/metrics'))![1]);
  expect(await ageSeconds()).toBe(0);
  expect(await read('/health')).not.toContain('KEYS_LOCKED');

  const { calls } = parts.txns!;
  const silence = vi.spyOn(calls, 'inquire').mockRejectedValue(new NodeError('QUORUM_UNAVAILABLE', 'No quorum.'));
  const attempt = { home: asGroupId(2), term: 1, counter: 1 };
  await calls.prepare({
    group: asGroupId(1),
    attempt,
    txn: txnOf({ writes: [putOf('k', '')] }),
    mayWait: true,
    timeoutMs: 9000,
  });
  await vi.waitFor(async () => expect(await read('/health')).toContain('KEYS_LOCKED'), WAIT);
  const { status, problems } = JSON.parse(await read('/health'));
  expect(status).not.toBe('healthy');
  expect(problems).toMatchObject([{ critical: true, message: expect.stringContaining('waits for Raft group 2') }]);
  expect(await ageSeconds()).toBeGreaterThan(5);

  silence.mockRestore();
  await vi.waitFor(async () => expect(await ageSeconds()).toBe(0), WAIT);
});
