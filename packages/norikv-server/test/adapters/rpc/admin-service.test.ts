// Who may make a node run its key command, and read what it prints.
import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { Readiness } from '../../../src/adapters/requests/readiness.js';
import { RestartWatcher } from '../../../src/adapters/restart/restart-watcher.js';
import { adminService } from '../../../src/adapters/rpc/admin-service.js';
import { silentLogger } from '../../../src/ports/logger.js';
import { permissions, ROOT_TOKEN, testAccess } from '../support/access.js';
import { MemoryNode } from '../support/memory-node.js';

const setUp = async (mode) => {
  const clock = new VirtualClock();
  const lines = [];
  const log = (fields, message) => void lines.push({ ...fields, message });
  const logger = { ...silentLogger, info: log, warn: log };
  const node = new MemoryNode(clock);
  const { access, users } = testAccess(node, { mode, clock, logger });
  let runs = 0;
  const dryRun = async () => {
    runs++;
    return { obstacles: [{ cause: 'keys', message: 'it fails', adminMessage: 'role denied' }], unchecked: [] };
  };
  const watcher = new RestartWatcher(clock, dryRun, logger);
  await watcher.refresh();
  const ask = async (token) => {
    const before = runs;
    const caller = access.authenticate(token, { address: '192.0.2.1', isTls: true }, { name: 'status', need: 'user' });
    const readiness = new Readiness(node, clock, access);
    const service = adminService(caller.node, caller, readiness, new AbortController().signal, undefined, watcher);
    return { ...(await service.status({ checkRestart: true })).restart, runs: runs - before };
  };
  return { ask, users, lines, audited: () => lines.filter(({ operation }) => operation === 'restart check') };
};

const LAST = { runs: 0, obstacles: ['it fails'], unchecked: [expect.stringContaining('only an admin')] };
const FRESH = { runs: 1, obstacles: ['role denied'], unchecked: [] };

test.each(['require', 'permissive'])('with auth=%s, only admins get a fresh check, which is audited', async (mode) => {
  const { ask, users, audited } = await setUp(mode);
  expect(await ask(users.add('shop', permissions([], [''])))).toEqual(LAST);
  if (mode === 'permissive') expect(await ask(undefined)).toEqual(LAST);
  expect(audited()).toEqual([]);
  const admin = users.add('ops', permissions([], [], true));
  expect([await ask(admin), await ask(ROOT_TOKEN)]).toEqual([FRESH, FRESH]);
  expect(audited()).toMatchObject([
    { audit: true, user: 'ops' },
    { audit: true, user: 'root' },
  ]);
  users.isCaughtUp = false;
  expect([await ask(admin), await ask(ROOT_TOKEN)]).toEqual([LAST, FRESH]);
});

test("without access control every caller gets a fresh check, and the log has the command's error once", async () => {
  const { ask, lines } = await setUp('off');
  expect(await ask(undefined)).toEqual(FRESH);
  expect(lines.filter(({ message }) => message.includes('role denied'))).toHaveLength(1);
});
