// The order of an upgrade: the SDKs of the last release work with this build's nodes, and its SDKs refuse the old nodes.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { buildReleased, hasReleased, LATEST } from '../../packages/norikv-server/test/cluster/released-build.js';
import { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { lacking } from '../support/prerequisites.js';
import { root } from '../support/workspace.js';
import { CLIENTS, TASK_TIMEOUT_MS, type TestedClient } from './clients.js';
import { aboutKey, HOUR_MS, increment, inHours, put } from './coordination/case.js';
import { Driver, type DriverClient } from './driver.js';
import { buildReleasedSdks } from './released-sdks.js';
import { range } from './scenarios/scenario.js';
import { Session } from './session.js';

const testWithHistory = test.skipIf(lacking(hasReleased(LATEST.commit), 'use a git clone with the full history'));
const tested = CLIENTS.filter(({ toolchain }) => !(toolchain && lacking(toolchain.isUsable(), toolchain.remedy)));

const scratch = (): string => {
  const dir = mkdtempSync(join(tmpdir(), 'nori-released-'));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
};

const start = async (binary?: string): Promise<NodeProcess> => {
  const node = await NodeProcess.start(scratch(), ['--replication-groups', '4'], binary ? { binary } : {});
  onTestFinished(() => node.kill());
  return node;
};

/** @param dir the root of the sources that the SDK was built from */
const connect = (command: readonly string[], dir: string, { rpc }: NodeProcess): Promise<DriverClient> => {
  const driver = new Driver(command, dir, []);
  onTestFinished(async () => void (await driver.end()));
  return driver.connect({ endpoints: [rpc], timeoutMs: 30_000 });
};

const KEEPING = { op: 'put', key: 'absent', value: '', keepTtl: true };

/** The operations whose work has moved from the SDKs to the node, a watch and a lock. */
const runOldProgram = async (old: Session, current: Session, { name, without }: TestedClient): Promise<void> => {
  const keys = range(1100).map((i) => `k${1000 + i}`);
  for (const part of [keys.slice(0, 550), keys.slice(550)]) await old.txn({ writes: part.map((key) => put(key)) });
  expect(await old.call({ op: 'getMany', keys }), name).toMatchObject({ values: keys });
  const large = [...'abc'];
  for (const key of large) await old.put(key, 'v'.repeat(800_000), HOUR_MS);
  expect((await old.call({ op: 'getMany', keys: large })).entries.filter(Boolean), name).toHaveLength(3);

  // An application's instances are upgraded one by one, and pass each other cursors.
  let cursor: string | undefined;
  for (const [at, db] of [old, current, old].entries()) {
    const page = await db.call<{ cursor: string }>({ op: 'page', prefix: 'k', limit: 1, cursor });
    expect(page, name).toMatchObject({ entries: [{ key: keys[at] }] });
    ({ cursor } = page);
  }

  // These SDKs find the key of a failed write in the node's message.
  const { error } = await old.send({ op: 'txn', writes: [put('x'), increment('b'), put('y')] });
  expect(error, name).toMatchObject(aboutKey(old, 'NOT_A_NUMBER', 'b'));
  for (const tag of without?.includes('batch') ? [] : ['', '{tag}']) {
    const operations = [`${tag}first`, `${tag}second`].map((key) => ({ op: 'put', key, value: '', ifAbsent: true }));
    await old.call({ op: 'batch', atomic: true, operations: operations.slice(1) });
    const { error } = await old.send({ op: 'batch', atomic: true, operations });
    expect(error, name).toMatchObject(aboutKey(old, 'ALREADY_EXISTS', `${tag}second`));
    const keeping = await old.send({ op: 'batch', atomic: true, operations: [operations[0], KEEPING] });
    expect(keeping.error?.code, name).toBe('VERSION_MISMATCH');
  }

  await old.call({ op: 'put', key: 'a', value: 'kept', keepTtl: true });
  expect(await old.get('a'), name).toMatchObject({ value: 'kept', expiresAtMs: inHours(1) });
  expect((await old.send(KEEPING)).error?.code, name).toBe('VERSION_MISMATCH');
  const steps = [
    { op: 'delete', key: keys[0] },
    { op: 'count', prefix: 'k' },
  ];
  expect(await old.call({ op: 'transact', steps }), name).toMatchObject({ results: [{}, { count: 1099 }] });
  expect(await old.call({ op: 'deletePrefix', prefix: 'k' }), name).toEqual({ deleted: 1099 });

  const watch = await old.started({ keys: ['lock'] });
  await old.put('lock', '', 200);
  await (await old.lock('lock', { ttlMs: 60_000 }))!.release();
  await watch.until(() => watch.changes.length >= 4);
  expect(
    watch.changes.map(({ kind }) => kind),
    name,
  ).toEqual(['put', 'delete', 'put', 'delete']);
  await watch.close();
};

testWithHistory('the SDKs of the last release work with this build', { timeout: TASK_TIMEOUT_MS }, async () => {
  const dir = scratch();
  await buildReleasedSdks(LATEST.commit, tested, dir);
  const node = await start();
  const current = await connect([process.execPath, 'test/clients/node-driver.mjs', 'index'], root, node);
  for (const sdk of tested) {
    const prefix = `${sdk.name}:`;
    await runOldProgram(new Session(await connect(sdk.driver, dir, node), prefix), new Session(current, prefix), sdk);
  }
});

testWithHistory('the SDKs refuse a node of the last release, and say why', { timeout: TASK_TIMEOUT_MS }, async () => {
  const node = await start(await buildReleased(LATEST.commit));
  for (const sdk of tested) {
    await sdk.toolchain?.build();
    const db = await connect(sdk.driver, root, node);
    for (const request of [
      { op: 'put', key: 'a', value: '' },
      { op: 'get', key: 'a' },
      { op: 'deletePrefix', prefix: 'a' },
    ]) {
      expect((await db.send(request)).error, sdk.name).toMatchObject({
        code: 'CLUSTER_MISMATCH',
        message: expect.stringMatching(/protocol revision 4, and this client needs 5. Upgrade the nodes first/),
      });
    }
  }
  const response = await fetch(`http://${node.rpc}/norikv.v1.Kv/Scan`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{}',
  });
  expect(await response.json(), 'the node has no key').toEqual({});
});
