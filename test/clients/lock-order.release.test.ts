// "Fairness" in docs/locks.md, with the waiters of all SDKs in one queue. The node's gauge shows when each has joined.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { lacking } from '../support/prerequisites.js';
import { root } from '../support/workspace.js';
import { CLIENTS, TASK_TIMEOUT_MS } from './clients.js';
import { expectIncreasing, HOUR_MS } from './coordination/case.js';
import { Driver } from './driver.js';
import { Session } from './session.js';

const tested = CLIENTS.filter(({ toolchain }) => !(toolchain && lacking(toolchain.isUsable(), toolchain.remedy)));

test.skipIf(tested.length === 0)('waiters get a lock in order of arrival', { timeout: TASK_TIMEOUT_MS }, async () => {
  await Promise.all(tested.map(({ toolchain }) => toolchain?.build()));
  const dir = mkdtempSync(join(tmpdir(), 'nori-lock-order-'));
  const node = await NodeProcess.start(dir, ['--replication-groups', '24']);
  const drivers = tested.map(({ driver }) => new Driver(driver, root, []));
  onTestFinished(async () => {
    await Promise.all(drivers.map((driver) => driver.end()));
    await node.stop();
    rmSync(dir, { recursive: true, force: true });
  });
  const connect = async (driver: Driver): Promise<Session> =>
    new Session(await driver.connect({ endpoints: [node.rpc], timeoutMs: 120_000 }));
  const waiters = async (): Promise<number> =>
    Number(/^norikv_lock_waiters\S* (\d+)/m.exec(await (await fetch(`${node.http}/metrics`)).text())?.[1]);
  const takeTurn = async (db: Session): Promise<string> => {
    const lock = (await db.lock('lock', { ttlMs: HOUR_MS }))!;
    await lock.release();
    return lock.token;
  };

  const holder = await connect(drivers[0]!);
  const held = (await holder.lock('lock', { ttlMs: HOUR_MS }))!;
  const turns: Promise<string>[] = [];
  for (const driver of [...drivers, ...drivers, ...drivers]) {
    turns.push(takeTurn(await connect(driver)));
    await expect.poll(waiters, { timeout: 30_000 }).toBe(turns.length);
  }
  await held.release();
  expectIncreasing(await Promise.all([...turns, takeTurn(holder)]));
});
