// Unreadable data on one replica must not make it decide a write differently from the others.
import { MemoryFileSystem } from 'nori-io/memory';
import { afterEach, expect, test, vi } from 'vitest';
import { txnProposal } from '../../../src/core/proposals/proposal.js';
import { GroupStateMachine } from '../../../src/core/state-machine/group-state-machine.js';
import { WriteScreen } from '../../../src/core/store/write-screen.js';
import { votersOnly } from '../../../src/domain/cluster/group-config.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import type { Command } from '../../../src/domain/kv/command.js';
import type { WriteOperation } from '../../../src/domain/kv/operation.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { type Fixture, openFixture, utf8 } from '../fixture.js';
import { check, putOf, requestOf, type TxnParts, touchOf, txnOf } from '../txns.js';

const GROUP = asGroupId(1);

let fixture: Fixture | undefined;
afterEach(async () => {
  await fixture?.store.close({ flush: false });
  fixture = undefined;
});

const writeOf = (kind: 'put' | 'delete', key: string, tag: number): WriteOperation => ({
  ...{ kind, key: utf8(key), value: utf8(kind === 'put' ? 'new' : ''), tag },
  ...{ ttlMs: 0, ifAbsent: false, ifVersion: undefined },
});

/** A group with the key `old` in a table, and an entry that puts `fresh` and deletes `old` in one request or two. */
const prepared = async (voters: readonly number[], isAtomic: boolean) => {
  const fs = new MemoryFileSystem();
  fixture = await openFixture({ fs });
  const { storage } = fixture.store;
  const machine = new GroupStateMachine(GROUP);
  const apply = (index: number, commands: Command[]) =>
    machine.apply({ group: GROUP, term: 1, index }, index, 2, commands, storage);
  apply(1, [{ identity: undefined, operations: [writeOf('put', 'old', 0)] }]);
  machine.moveTo(1, 1, votersOnly(voters));
  await storage.flush();
  const operations = [writeOf('put', 'fresh', 0), writeOf('delete', 'old', 1)];
  const requests = isAtomic ? [operations] : operations.map((operation) => [operation]);
  const entry = requests.map((each) => ({ identity: undefined, operations: each }));
  return { fs, machine, storage, applyEntry: () => apply(2, entry) };
};

test.each([true, false])(
  'a replica stops if it cannot read data that other replicas may (atomic: %s) (rule 12)',
  async (isAtomic) => {
    const { fs, machine, storage, applyEntry } = await prepared([1, 2, 3], isAtomic);
    const fault = fs.inject({ on: 'read', path: /\.sst$/ });
    expect(applyEntry).toThrow();
    fault.remove();
    expect(machine.index).toBe(1);
    storage.commit();
    expect(storage.get(GROUP, utf8('fresh'))).toBeUndefined();
    // As after a restart.
    applyEntry();
    expect(storage.get(GROUP, utf8('fresh'))).toBeDefined();
    expect(storage.get(GROUP, utf8('old'))).toBeUndefined();
  },
);

test('a sole replica refuses the request that needs unreadable data, and applies the others (rule 12)', async () => {
  const { fs, machine, storage, applyEntry } = await prepared([1], false);
  const fault = fs.inject({ on: 'read', path: /\.sst$/ });
  expect(applyEntry()).toMatchObject([{ status: 'done' }, { name: 'NodeError' }]);
  fault.remove();
  expect(machine.index).toBe(2);
  expect(storage.get(GROUP, utf8('fresh'))).toBeDefined();
  expect(storage.get(GROUP, utf8('old'))).toBeDefined();
});

test('a transaction that needs unreadable data stores no result, so its retry is evaluated', async () => {
  const { fs, machine, storage } = await prepared([1], true);
  const identity = { clientId: 'ab'.repeat(16), sequence: 1, floor: 1, ageMs: 0 };
  const commands = [{ identity, operations: [], txn: txnOf({ writes: [putOf('fresh', 'v'), touchOf('old')] }) }];
  const apply = (index: number) => machine.apply({ group: GROUP, term: 1, index }, index, 3, commands, storage);
  const fault = fs.inject({ on: 'read', path: /\.sst$/ });
  expect(apply(2)).toMatchObject([{ name: 'NodeError' }]);
  fault.remove();
  expect(storage.get(GROUP, utf8('fresh'))).toBeUndefined();
  expect(apply(3)).toMatchObject([{ verdict: { ok: true } }]);
});

test.each([
  ['writes', { writes: [touchOf('old')] }],
  // The failed check ends the evaluation before the read, so only the expiry of the shared key needs the disk.
  ['shares', { checks: [check('none', 'present')], reads: ['old'] }],
])('a prepare that %s an unreadable key fails, and locks nothing', async (_, parts) => {
  const { fs, machine, storage } = await prepared([1], true);
  const step = { kind: 'prepare', attempt: { home: 2, term: 1, counter: 1 }, shares: true };
  const commands = [{ operations: [], txn: txnOf(parts), step }];
  const apply = (index: number) => machine.apply({ group: GROUP, term: 1, index }, index, 6, commands, storage);
  const fault = fs.inject({ on: 'read', path: /\.sst$/ });
  await expect(Promise.resolve(2).then(apply)).resolves.toMatchObject([{ name: 'NodeError' }]);
  fault.remove();
  expect(machine.txns.isEmpty).toBe(true);
  apply(3);
  expect(machine.txns.hasLocks).toBe(true);
});

test('a leader refuses a transaction that would read a corrupt key, but not one that only puts it', async () => {
  fixture = await openFixture();
  const { storage, damage } = fixture.store;
  vi.spyOn(storage, 'get').mockImplementation(() => {
    throw new NodeError('CORRUPTION', 'A block is corrupt.');
  });
  const screen = new WriteScreen({ storage, damage, hasOtherReplicas: () => true, hasExpiryEvents: () => false });
  const codeOf = (parts: TxnParts) => screen.refusalOf(GROUP, txnProposal(requestOf(parts), vi.fn(), vi.fn()))?.code;
  const writes = [putOf('k', 'v')];
  const reading = [{ checks: [check('k', 'absent')], writes }, { reads: ['k'], writes }, { writes: [touchOf('k')] }];
  expect([{ writes }, ...reading].map(codeOf)).toEqual([undefined, 'CORRUPTION', 'CORRUPTION', 'CORRUPTION']);
});
