// Every SDK against real nodes of the last release, of 0.7.0, which may be at a low feature level, and of 0.6.0.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { BASE, buildReleased, hasReleased, LATEST } from '../../packages/norikv-server/test/cluster/released-build.js';
import { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { lacking } from '../support/prerequisites.js';
import { root } from '../support/workspace.js';
import { CLIENTS, TASK_TIMEOUT_MS } from './clients.js';
import { Driver } from './driver.js';
import { expectCode, put } from './scenarios/scenario.js';
import { Session } from './session.js';

const OLDER = '5df5dea6';
const isSkipped = lacking(hasReleased(OLDER), 'use a git clone with the full history');
const tested = CLIENTS.filter(({ toolchain }) => !(toolchain && lacking(toolchain.isUsable(), toolchain.remedy)));

const start = async (commit, flags = []) => {
  const dir = mkdtempSync(join(tmpdir(), 'nori-released-'));
  const node = await NodeProcess.start(dir, flags, { binary: await buildReleased(commit) });
  onTestFinished(() => node.kill().then(() => rmSync(dir, { recursive: true, force: true })));
  return node.rpc;
};

test.skipIf(isSkipped)(
  'SDKs work with the last release and 0.7.0, report a hold, and refuse 0.6.0',
  { timeout: TASK_TIMEOUT_MS },
  async () => {
    const nodes = [
      await start(LATEST.commit),
      await start(BASE.commit),
      await start(BASE.commit, ['--hold-feature-level', '7']),
      await start(OLDER),
    ];
    for (const { name, toolchain, driver: command } of tested) {
      await toolchain?.build();
      const driver = new Driver(command, root, []);
      onTestFinished(async () => void (await driver.end()));
      const [latest, fresh, held, older] = await Promise.all(
        nodes.map((address) => driver.connect({ endpoints: [address], timeoutMs: 30_000 })),
      );
      expect((await older.send(put(name))).error?.message, name).toMatch(/runs 0\.6\.0.*Upgrade the nodes first/);

      for (const [db, code] of [
        [latest, 'OK'],
        [fresh, 'OK'],
        [held, 'UNIMPLEMENTED'],
      ]) {
        expectCode(await db.send(put(name)), 'OK');
        expectCode(await db.send(put(name, { keepTtl: true })), code);
        expectCode(await db.send({ op: 'count', prefix: `{${name}}`, snapshot: true }), code);
        const session = new Session(db, name);
        await session.put('lock', '', 500);
        const lock = await session.lock('lock', { ttlMs: 3_000 });
        expectCode(await db.send({ op: 'delete', key: `${name}lock` }), 'OK');
        await lock.lost();
      }
      await (await new Session(held).watch({ keys: [name] })).fails('UNIMPLEMENTED');
    }
  },
);
