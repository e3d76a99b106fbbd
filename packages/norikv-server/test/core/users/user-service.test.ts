// The service on a real meta group, whose log is a stand-in that commits at once. The cluster simulation covers faults.

import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { MetaClient } from '../../../src/core/meta/meta-client.js';
import { MetaGroup } from '../../../src/core/meta/meta-group.js';
import { UserService } from '../../../src/core/users/user-service.js';
import { capabilitiesOf } from '../../../src/domain/cluster/capabilities.js';
import { FEATURE_LEVEL } from '../../../src/domain/cluster/features.js';
import { votersOnly } from '../../../src/domain/cluster/group-config.js';
import { META_GROUP } from '../../../src/domain/cluster/groups.js';
import { encodeMetaCommand } from '../../../src/domain/cluster/meta-command.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';
import { NodeError } from '../../../src/domain/node-error.js';
import type { GroupControl } from '../../../src/ports/group-control.js';
import type { ProposedEntry, ReplicatedLog } from '../../../src/ports/replicated-log.js';
import { add, bootstrapCommands, token } from '../../domain/users/samples.js';
import { ALONE, locatorOf } from '../fixture.js';

const NEW = capabilitiesOf('0.1.0');
const RAISE = { type: 'raise-level', level: FEATURE_LEVEL } as const;
const ADD_SHOP = { expectedRevision: 0, changeId: 1, change: add('shop', [token(1, 0)]) };

const start = async (members = [NEW], stored?: Uint8Array) => {
  const clock = new VirtualClock();
  const node = { stored, isDiskFull: false, barriers: 0, entries: 0, barrier: async (): Promise<void> => {} };
  const save = async (bytes: Uint8Array) => {
    if (node.isDiskFull) throw new NodeError('RESOURCE_EXHAUSTED', 'The disk is full.');
    node.stored = bytes;
  };
  const meta = await MetaGroup.open({ load: async () => stored, save }, clock);
  const apply = (data: Uint8Array) => {
    const position = { group: META_GROUP, term: 1, index: (meta.position()?.index ?? 1) + 1 };
    const result = meta.apply(position, data);
    meta.advance(META_GROUP, { ...position, config: votersOnly([1]) });
    return result;
  };
  if (stored === undefined)
    for (const command of [...bootstrapCommands(...members), RAISE]) apply(encodeMetaCommand(command));
  const log = {
    propose: ([proposal]: readonly ProposedEntry[]) => {
      node.entries++;
      meta.onApplied(proposal!.context, apply(proposal!.data));
    },
    readBarrier: () => {
      node.barriers++;
      return node.barrier();
    },
  } as unknown as ReplicatedLog;
  const control = () => ({ leads: true }) as GroupControl;
  const client = new MetaClient({
    clock,
    meta,
    leaders: locatorOf(ALONE, undefined, clock),
    control,
    log: () => log,
    calls: undefined,
  });
  const service = new UserService(clock, () => 1234);
  service.open({ nodeId: 'n1', meta, client, log: () => log, calls: () => undefined });
  /** Lets virtual time pass until `call` has settled. */
  const settle = async <T>(call: Promise<T>): Promise<T> => (await Promise.all([call, clock.advanceAsync(10_000)]))[0];
  return { clock, node, meta, client, service, settle };
};

test('is unavailable until it is opened', async () => {
  const service = new UserService(new VirtualClock(), () => 0);
  expect([service.table.revision, service.isCaughtUp, await service.refresh()]).toEqual([0, false, false]);
  await expect(service.change(ADD_SHOP)).rejects.toMatchObject({ code: 'UNAVAILABLE' });
});

test('a change notifies the listeners of users once, and not those of the cluster map', async () => {
  const { meta, service, settle } = await start();
  const notified: string[] = [];
  meta.onChange(() => notified.push('view'));
  service.onChange(() => notified.push(`users ${service.table.revision}`));
  expect(await settle(service.change(ADD_SHOP))).toBe(1);
  expect(notified).toEqual(['users 1']);
});

test('stamps tokens with the cluster time, and gives their hashes to neither admins nor peer calls (rule 14)', async () => {
  const { client, service, settle } = await start();
  await service.change(ADD_SHOP);
  const { users } = await settle(service.list());
  expect(users).toEqual([{ name: 'shop', isAdmin: false, grants: [], tokens: [{ id: token(1).id, createdMs: 1234 }] }]);
  expect(MetaState.decode(await client.handleFetch()).users.revision).toBe(0);
});

test('neither a refused change nor a retry enters the log', async () => {
  const { node, service } = await start();
  const removal = { ...ADD_SHOP, change: { kind: 'remove', name: 'shop' } } as const;
  await expect(service.change(removal)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  expect(node.entries).toBe(0);
  expect([await service.change(ADD_SHOP), await service.change(ADD_SHOP)]).toEqual([1, 1]);
  await expect(service.change({ ...ADD_SHOP, changeId: 2 })).rejects.toMatchObject({ code: 'VERSION_MISMATCH' });
  await expect(service.change({ ...ADD_SHOP, expectedRevision: 1 })).rejects.toMatchObject({ code: 'ALREADY_EXISTS' });
  expect(node.entries).toBe(1);
});

test('has its users after a restart, but is caught up only after a refresh', async () => {
  const first = await start();
  await first.settle(first.service.change(ADD_SHOP));
  const { service } = await start([], first.node.stored);
  expect([service.table.userOfToken(token(1).hash)?.name, service.isCaughtUp]).toEqual(['shop', false]);
  expect([await service.refresh(), service.isCaughtUp]).toEqual([true, true]);
});

test('callers that arrive during a refresh share the next one, and each ends without a quorum', async () => {
  const { clock, node, service, settle } = await start();
  node.barrier = () => new Promise(() => {});
  const first = service.refresh();
  await clock.advanceAsync(10);
  const later = Array.from({ length: 1000 }, () => service.refresh());
  await clock.advanceAsync(1000);
  expect(node.barriers).toBe(1);
  node.barrier = async () => {};
  expect([await settle(first), ...new Set(await Promise.all(later)), node.barriers]).toEqual([false, true, 2]);
});

test('refreshes at most ten times a second', async () => {
  const { clock, node, service } = await start();
  for (let ms = 0; ms < 999; ms++) {
    void service.refresh();
    await clock.advanceAsync(1);
  }
  expect(node.barriers).toBe(10);
});

test('names a node that is unreachable, or that could not store the revision', async () => {
  const { node, service, settle } = await start([NEW, NEW]);
  expect(await settle(service.awaitRevision(await service.change(ADD_SHOP)))).toEqual(['n2']);
  node.isDiskFull = true;
  const revision = await service.change({ expectedRevision: 1, changeId: 2, change: { kind: 'remove', name: 'shop' } });
  expect(await settle(service.awaitRevision(revision))).toEqual(['n1', 'n2']);
});
