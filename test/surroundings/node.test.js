// A user's tests that need a node, with the package `norikv`.
const { mkdtempSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { NoriClient, NoriError } = require('norikv');
const { openStore } = require('norikv/embedded');
const { startTestCluster } = require('norikv/testing');

const TIMEOUT_MS = 60_000;

const useClient = async (db) => {
  expect(db).toBeInstanceOf(NoriClient);
  await db.put('bytes', new TextEncoder().encode('x'));
  expect(await db.getString('bytes')).toBe('x');
  await expect(db.put('bytes', 'y', { ifAbsent: true })).rejects.toBeInstanceOf(NoriError);
  await db.close();
};

test(
  'openStore gives a client',
  async () => {
    const dir = mkdtempSync(join(tmpdir(), 'nori-jest-'));
    await useClient(await openStore(dir));
    rmSync(dir, { recursive: true });
  },
  TIMEOUT_MS,
);

test(
  'a test cluster serves a client',
  async () => {
    const cluster = await startTestCluster({ nodes: 1 });
    await useClient(await NoriClient.connect({ endpoints: cluster.endpoints }));
    await cluster.close();
  },
  TIMEOUT_MS,
);
