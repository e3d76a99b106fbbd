import { RecordingMeter } from 'nori-observe';
import { VirtualClock } from 'nori-testkit';
import { describe, expect, test, vi } from 'vitest';
import { Readiness } from '../../../src/adapters/requests/readiness.js';
import { generateToken, hashToken } from '../../../src/adapters/users/tokens.js';
import { type Need, Refusal } from '../../../src/core/access/access.js';
import { AuditLog } from '../../../src/core/access/audit-log.js';
import type { Caller, Origin } from '../../../src/core/access/caller.js';
import type { AccessMode } from '../../../src/core/access/guard.js';
import type { UserChange } from '../../../src/domain/users/user.js';
import type { ResultSink } from '../../../src/ports/kv.js';
import { silentLogger } from '../../../src/ports/logger.js';
import { permissions, ROOT_TOKEN, testAccess } from '../../adapters/support/access.js';
import { MemoryNode } from '../../adapters/support/memory-node.js';
import { queryOf } from '../../wiring/watcher.js';
import { scanQuery } from '../fixture.js';
import { check, incrementOf, type TxnParts, touchOf, transact } from '../txns.js';

const TLS: Origin = { address: '192.0.2.1', isTls: true };
const PLAINTEXT: Origin = { ...TLS, isTls: false };
const NEVER = Number.POSITIVE_INFINITY;
const MODES: readonly AccessMode[] = ['off', 'permissive', 'require'];

const setUp = (mode: AccessMode, requiresTls = false) => {
  const clock = new VirtualClock();
  const meter = new RecordingMeter();
  const node = new MemoryNode(clock);
  const lines: Record<string, unknown>[] = [];
  const log = (fields: object, message: string) => void lines.push({ ...fields, message });
  const logger = { ...silentLogger, info: log, warn: log };
  const parts = testAccess(node, { mode, requiresTls, clock, meter, logger });
  const admit = (token: string | undefined, need: Need | undefined, origin = TLS) =>
    parts.access.authenticate(token, origin, { name: 'endpoint', need });
  return {
    ...{ ...parts, clock, node, lines, admit },
    shop: parts.users.add('shop', permissions(['shared:'], ['shop:'])),
    callerOf: (token: string | undefined, need: Need = 'keys', origin = TLS) => admit(token, need, origin) as Caller,
    /** `OK`, or the code of the refusal. */
    verdict: async (...request: Parameters<typeof admit>) => {
      const result = admit(...request);
      return result instanceof Refusal ? (await result.error).code : 'OK';
    },
    denials: (reason: string, enforced: boolean) =>
      meter.value('norikv_access_denied_total', { reason, enforced: String(enforced) }),
  };
};

/** Returns the codes of the operations that `start` fails at once. */
const failures = (start: (sink: ResultSink) => void): string[] => {
  const codes: string[] = [];
  start({ value() {}, absent() {}, written() {}, failed: (_, { code }) => codes.push(code) });
  return codes;
};

const get = ({ forwarder }: Caller, key: string) =>
  failures((sink) => forwarder.get(Buffer.from(key), 'lease', NEVER, sink, 0));

const put = ({ forwarder }: Caller, keys: readonly string[], clientId?: string) =>
  failures((sink) => {
    const common = { kind: 'put', value: new Uint8Array(0), ttlMs: 0, ifAbsent: false, ifVersion: undefined } as const;
    const operations = keys.map((key, tag) => ({ ...common, key: Buffer.from(key), tag }));
    const identity = clientId === undefined ? undefined : { clientId, sequence: 1, floor: 1, ageMs: 0 };
    forwarder.write({ operations, identity, deadlineMs: NEVER, sink, cancelled: false });
  });

const change = ({ users }: Caller, to: UserChange) => users.change({ expectedRevision: 1, changeId: 7, change: to });

describe('watch', () => {
  const watch = ({ node }: Caller, keys: readonly string[], prefixes: readonly string[], cursor = '') =>
    node.watch(queryOf({ keys, prefixes, cursor }));

  test('needs a read grant for every key and prefix, with or without a cursor (rule 15)', () => {
    const { callerOf, shop } = setUp('require');
    const denied = expect.objectContaining({ code: 'PERMISSION_DENIED' });
    expect(() => watch(callerOf(shop), ['shared:1'], ['shop:', 'shared:a'])).not.toThrow();
    expect(() => watch(callerOf(shop), ['shop:1', 'other'], [])).toThrow(denied);
    expect(() => watch(callerOf(shop), ['shop:1'], ['shop'])).toThrow(denied);
    expect(() => watch(callerOf(shop), [], [''], 'the-cursor-of-an-admin')).toThrow(denied);
  });

  test('ends when a grant that it needs or its token is revoked', async () => {
    const { callerOf, shop, users } = setUp('require');
    const [shared, own] = ['shared:', 'shop:'].map((prefix) => watch(callerOf(shop), [], [prefix]).next());
    users.commit({ kind: 'revoke', name: 'shop', ...permissions(['shared:']) });
    await expect(shared).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
    users.commit({ kind: 'remove', name: 'shop' });
    await expect(own).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
  });

  test('permissive only counts the denial', () => {
    const { callerOf, shop, denials } = setUp('permissive');
    watch(callerOf(shop), [], ['']);
    expect(denials('permission_denied', false)).toBe(1);
  });
});

describe('a request without keys', () => {
  const empty = { start: Buffer.from('b'), end: Buffer.from('a') };
  const view = Buffer.from('made up');
  const denied = { code: 'PERMISSION_DENIED' };

  test('of a user without grants reaches no view, and is logged only as a denial', async () => {
    const { callerOf, users, lines } = setUp('require');
    const caller = callerOf(users.add('metrics', permissions([])));
    for (const effect of [{ openSnapshot: true }, { view }, { forDelete: true }]) {
      await expect(caller.forwarder.scan(scanQuery({ ...empty, ...effect }))).rejects.toMatchObject(denied);
    }
    for (const effect of [{ view }, { openView: 'snapshot' }]) {
      const txn = { checks: [], reads: [], writes: [], ...effect };
      await expect(transact(caller.forwarder, {}, { txn })).rejects.toMatchObject(denied);
    }
    put(caller, [], 'ab'.repeat(16));
    expect(lines.map(({ message }) => message)).toEqual(['Denied a request']);
  });

  test('is no prefix delete in the audit log, and bounds are not a whole prefix', async () => {
    const { callerOf, shop, lines } = setUp('require');
    const scan = (fields) => callerOf(shop).forwarder.scan(scanQuery({ forDelete: true, ...fields }));
    await scan({ ...empty, prefix: Buffer.from('shop:') });
    expect(lines).toEqual([]);
    await scan({ start: Buffer.from('shop:a'), end: Buffer.from('shop:b') });
    expect(lines).toMatchObject([{ prefixBytes: 0, hasBounds: true }]);
    await expect(scan({ ...empty, prefix: Buffer.from('shared:') })).rejects.toMatchObject(denied);
  });
});

describe('modes', () => {
  test('off gives all requests of a connection one caller', () => {
    const { callerOf, events } = setUp('off');
    for (const token of [undefined, 'the token of a proxy']) {
      expect(callerOf(token).forwarder).toBe(callerOf(undefined).forwarder);
      expect(callerOf(token).node.requester).toEqual({ user: '', address: TLS.address });
      expect(callerOf(token).events).toBe(events);
    }
  });

  test('off neither checks nor counts the operations of a user', () => {
    const { callerOf, shop, lines, denials } = setUp('off', true);
    expect(put(callerOf(shop), ['other'])).toEqual([]);
    expect([lines, denials('permission_denied', false)]).toEqual([[], 0]);
  });

  test('permissive serves everything, and counts each operation that require would deny', async () => {
    const { callerOf, shop, node, denials, lines } = setUp('permissive');
    const anonymous = callerOf(undefined);
    expect([get(anonymous, 'a'), put(anonymous, ['a']), get(callerOf('wrong'), 'a')]).toEqual([[], [], []]);
    callerOf(undefined, 'user');
    callerOf(undefined, 'probe');
    expect([get(callerOf(shop), 'shop:1'), put(callerOf(shop), ['shared:1'])]).toEqual([[], []]);
    await callerOf(shop, 'admin').node.flush();
    expect([node.writes.length, node.flushes]).toEqual([2, 1]);
    expect([denials('unauthenticated', false), denials('permission_denied', false)]).toEqual([4, 2]);
    expect(denials('unauthenticated', true) + denials('permission_denied', true)).toBe(0);
    expect(lines[0]).toMatchObject({ client: TLS.address, message: expect.stringContaining('would deny') });
  });

  test('permissive stops counting a stream once the node has learned its token', async () => {
    const { callerOf, users, denials } = setUp('permissive');
    users.isLagging = true;
    const caller = callerOf(users.add('new', permissions([''])));
    get(caller, 'a');
    await users.refresh();
    get(caller, 'a');
    expect(denials('unauthenticated', false)).toBe(1);
  });

  test.each(MODES)("%s: managing users needs an admin's token over TLS", async (mode) => {
    const { verdict, callerOf, shop, users } = setUp(mode);
    const admin = users.add('ops', permissions([], [], true));
    const verdicts = [undefined, 'wrong', shop, admin, ROOT_TOKEN].map((token) => verdict(token, 'user-admin'));
    expect(await Promise.all(verdicts)).toEqual([
      'UNAUTHENTICATED',
      'UNAUTHENTICATED',
      'PERMISSION_DENIED',
      'OK',
      'OK',
    ]);
    expect(await verdict(ROOT_TOKEN, 'user-admin', PLAINTEXT)).toBe('UNAUTHENTICATED');
    // The guard holds even behind an endpoint that is classified too low.
    const callers = [
      callerOf(shop),
      callerOf(admin, 'keys', PLAINTEXT),
      ...(mode === 'require' ? [] : [callerOf(undefined)]),
    ];
    for (const caller of callers) {
      await expect(change(caller, { kind: 'remove', name: 'shop' })).rejects.toThrow(/TLS|not an admin|token/);
      await expect(caller.users.list()).rejects.toThrow(/TLS|not an admin|token/);
    }
    expect(users.table.users.has('shop')).toBe(true);
  });

  test.each(MODES)('%s: an unclassified endpoint is denied, even to root', async (mode) => {
    expect(await setUp(mode).verdict(ROOT_TOKEN, undefined)).toBe('PERMISSION_DENIED');
  });

  test.each(MODES)('%s: only probes may use plaintext if TLS is required', async (mode) => {
    const { verdict, denials } = setUp(mode, true);
    const verdicts = (['probe', 'public', 'keys'] as const).map((need) => verdict(ROOT_TOKEN, need, PLAINTEXT));
    expect(await Promise.all(verdicts)).toEqual(['OK', 'UNAUTHENTICATED', 'UNAUTHENTICATED']);
    expect(denials('plaintext', true)).toBe(2);
  });
});

describe('auth=require', () => {
  test('fails an atomic batch whole if one key is not granted', () => {
    const { callerOf, shop, node } = setUp('require');
    expect(put(callerOf(shop), ['shop:1', 'shared:1'])).toEqual(['PERMISSION_DENIED', 'PERMISSION_DENIED']);
    expect(node.writes).toEqual([]);
  });

  test('applies a change of grants to the next operation of a stream', () => {
    const { callerOf, shop, users } = setUp('require');
    const caller = callerOf(shop);
    expect(get(caller, 'new:1')).toEqual(['PERMISSION_DENIED']);
    users.commit({ kind: 'grant', name: 'shop', ...permissions(['new:']) });
    expect(get(caller, 'new:1')).toEqual([]);
    users.commit({ kind: 'revoke', name: 'shop', ...permissions(['new:']) });
    expect(get(caller, 'new:1')).toEqual(['PERMISSION_DENIED']);
    users.commit({ kind: 'remove', name: 'shop' });
    expect(get(caller, 'shop:1')).toEqual(['UNAUTHENTICATED']);
  });

  test('refuses admin calls behind an endpoint that is classified too low', async () => {
    const { callerOf, shop, node } = setUp('require');
    await expect(callerOf(shop).node.flush()).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
    await expect(callerOf(shop).node.decommission('node-1', true)).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
    await expect(callerOf(shop).node.compact({ nodeIds: [] })).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
    await expect(callerOf(shop).node.split({ cancel: true })).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
    await expect(callerOf(shop).node.splitProgress()).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
    for (const change of [{ replicationFactor: 5 }, { leaderZones: [] }]) {
      await expect(callerOf(shop).node.changeTopology(change)).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
    }
    await expect(callerOf(shop).node.topology()).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
    expect([node.flushes, node.leaving.size, node.topologyChanges]).toEqual([0, 0, []]);
  });

  test('has a client retry a token that a follower has not applied yet', async () => {
    const { verdict, users } = setUp('require');
    users.isLagging = true;
    const token = users.add('new', permissions(['']));
    expect([await verdict(token, 'keys'), await verdict(token, 'keys')]).toEqual(['UNAVAILABLE', 'OK']);
  });

  test('calls a token wrong only after confirming the users, and admits root without a quorum (rule 14)', async () => {
    const { verdict, users, shop } = setUp('require');
    const { text } = generateToken();
    expect(await verdict(text, 'keys')).toBe('UNAUTHENTICATED');
    users.hasQuorum = false;
    expect(await verdict(text, 'keys')).toBe('UNAVAILABLE');
    const verdicts = [undefined, 'not a token', shop, ROOT_TOKEN].map((token) => verdict(token, 'keys'));
    expect(await Promise.all(verdicts)).toEqual(['UNAUTHENTICATED', 'UNAUTHENTICATED', 'OK', 'OK']);
    expect(users.refreshes).toBe(2);
  });

  test('does not trust the users on disk with keys after a restart', async () => {
    const { verdict, users, shop } = setUp('require');
    Object.assign(users, { isLagging: true, isCaughtUp: false, hasQuorum: false });
    users.commit({ kind: 'remove', name: 'shop' });
    expect([await verdict(shop, 'keys'), await verdict(ROOT_TOKEN, 'keys')]).toEqual(['UNAVAILABLE', 'OK']);
    // Monitoring must keep working during the outage.
    expect(await verdict(shop, 'user')).toBe('OK');
    users.hasQuorum = true;
    expect(await verdict(shop, 'keys')).toBe('UNAUTHENTICATED');
  });

  test('confirms the users by itself once the cluster map changes', async () => {
    const { verdict, users, node, shop } = setUp('require');
    users.isCaughtUp = false;
    node.changeCluster();
    await undefined;
    node.changeCluster();
    expect([await verdict(shop, 'keys'), users.refreshes]).toEqual(['OK', 1]);
  });

  test('keeps trying to confirm the users until it is closed, and is not ready before', async () => {
    const [open, closed] = [setUp('require'), setUp('require')];
    for (const { users, node, clock, access } of [open, closed]) {
      Object.assign(users, { isCaughtUp: false, hasQuorum: false });
      node.changeCluster();
      await clock.advanceAsync(1_000);
      const verdict = new Readiness(node, clock, access).verdict();
      expect(verdict).toEqual({ ready: false, reasons: [expect.stringContaining('confirming the users')] });
      if (access === closed.access) access.close();
      users.hasQuorum = true;
      await clock.advanceAsync(1_000);
    }
    expect([open.access.unreadyReason, await open.verdict(open.shop, 'keys')]).toEqual([undefined, 'OK']);
    expect(closed.users.isCaughtUp).toBe(false);
  });

  test('does not let a removed admin change the cluster through a lagging follower', async () => {
    const { callerOf, users, node } = setUp('require');
    const admin = users.add('ops', permissions([], [], true));
    users.isLagging = true;
    users.commit({ kind: 'remove', name: 'ops' });
    const caller = callerOf(admin, 'user-admin');
    users.hasQuorum = false;
    await expect(caller.node.decommission('node-1', true)).rejects.toMatchObject({ code: 'UNAVAILABLE' });
    users.hasQuorum = true;
    const granting = change(caller, { kind: 'grant', name: 'shop', ...permissions([], [], true) });
    await expect(granting).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
    expect([users.table.users.get('shop')!.isAdmin, node.leaving.size]).toEqual([false, 0]);
  });

  test.each(['\n', '\r\n'])('accepts a root hash that includes the line ending %j', async (ending) => {
    const { verdict, setRootToken } = setUp('require');
    setRootToken(`other${ending}`);
    expect([await verdict('other', 'admin'), await verdict(ROOT_TOKEN, 'admin')]).toEqual(['OK', 'UNAUTHENTICATED']);
  });

  test('checks a token again that its connection has used before', async () => {
    const { verdict, users, shop, setRootToken } = setUp('require');
    expect([await verdict(shop, 'user'), await verdict(shop, 'user')]).toEqual(['OK', 'OK']);
    users.commit({ kind: 'remove', name: 'shop' });
    expect([await verdict(shop, 'user'), await verdict(ROOT_TOKEN, 'user')]).toEqual(['UNAUTHENTICATED', 'OK']);
    setRootToken(`${ROOT_TOKEN}\n`);
    expect(await verdict(ROOT_TOKEN, 'user')).toBe('OK');
    setRootToken('another');
    expect(await verdict(ROOT_TOKEN, 'user')).toBe('UNAUTHENTICATED');
  });

  test('does not accept a stored hash as a token', async () => {
    const { verdict, shop } = setUp('require');
    for (const token of [shop, ROOT_TOKEN]) expect(await verdict(hashToken(token), 'user')).toBe('UNAUTHENTICATED');
  });
});

test('a client ID differs between users, but not between the tokens of a user or the modes of nodes (rule 9)', () => {
  const CLIENT_ID = '00'.repeat(16);
  const [first, ...others] = MODES.map((mode) => {
    const { callerOf, users, shop, node } = setUp(mode);
    const second = generateToken();
    users.commit({ kind: 'add-token', name: 'shop', token: { ...second, createdMs: 1 } });
    for (const token of [shop, second.text, users.add('other', permissions([], [''])), ROOT_TOKEN]) {
      put(callerOf(token), ['shop:1'], CLIENT_ID);
    }
    const caller = callerOf(shop);
    for (const clientId of ['11'.repeat(16), CLIENT_ID]) put(caller, ['shop:1'], clientId);
    return node.writes.map(({ identity }) => identity!.clientId);
  });
  const [shop, , other, , otherClient] = first!;
  expect(first).toEqual([shop, shop, other, CLIENT_ID, otherClient, shop]);
  expect(new Set(first).size).toBe(4);
  expect(shop).toMatch(/^[0-9a-f]{32}$/);
  expect(others).toEqual([first, first]);
});

test("a transaction needs a grant for each of its keys, and has the client ID of its user's writes", async () => {
  const { callerOf, shop, node } = setUp('require');
  const caller = callerOf(shop);
  const allowed = { checks: [check('shared:1', 'absent')], reads: ['shared:2'], writes: [incrementOf('shop:1')] };
  for (const denied of [
    { checks: [...allowed.checks, check('other', 'absent')] },
    { reads: [...allowed.reads, 'other'] },
    { writes: [...allowed.writes, touchOf('shared:1')] },
  ] satisfies TxnParts[]) {
    for (const to of [caller.node, caller.forwarder]) {
      await expect(transact(to, { ...allowed, ...denied })).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
    }
  }
  const clientId = '00'.repeat(16);
  void transact(caller.node, allowed, { identity: { clientId, sequence: 2, floor: 1, ageMs: 0 } });
  put(caller, ['shop:1'], clientId);
  expect(node.txns.map(({ identity }) => identity!.clientId)).toEqual([node.writes.at(-1)!.identity!.clientId]);
  expect(node.txns[0]!.identity!.clientId).not.toBe(clientId);
});

test('permissive writes under the unscoped client ID only once it has confirmed that a token is wrong', async () => {
  const CLIENT_ID = '00'.repeat(16);
  const { callerOf, users, node, clock } = setUp('permissive');
  users.isLagging = true;
  const [known, wrong] = [users.add('new', permissions([], [''])), generateToken().text];
  const puts = () => [known, wrong].flatMap((token) => put(callerOf(token), ['a'], CLIENT_ID));
  users.hasQuorum = false;
  expect(puts()).toEqual(['UNAVAILABLE', 'UNAVAILABLE']);
  await clock.advanceAsync(1);
  users.hasQuorum = true;
  expect(puts()).toEqual(['UNAVAILABLE', 'UNAVAILABLE']);
  await clock.advanceAsync(1);
  expect([...puts(), ...put(callerOf('of a proxy'), ['a'], CLIENT_ID)]).toEqual([]);
  expect(node.writes.map(({ identity }) => identity!.clientId === CLIENT_ID)).toEqual([false, true, true]);
  // Nothing else depends on the user.
  expect([put(callerOf(generateToken().text), ['a']), get(callerOf(generateToken().text), 'a')]).toEqual([[], []]);
});

describe('the audit log', () => {
  test('has every admin call with its user and status, and no secret or key', async () => {
    const { callerOf, users, lines, shop } = setUp('require');
    const admin = users.add('ops', permissions([], [], true));
    const caller = callerOf(admin, 'admin');
    const token = { ...generateToken(), createdMs: 1 };
    await caller.node.flush();
    await caller.node.flush();
    await caller.node.decommission('node-1', true);
    await caller.node.decommission(shop, true);
    await caller.node.compact({ nodeIds: ['node-1', shop] }).catch(() => {});
    await caller.node.split({ cancel: true }).catch(() => {});
    await caller.node.splitProgress();
    await change(caller, { kind: 'add', name: 'new', ...permissions(['secret-key']), tokens: [token] });
    await change(caller, { kind: 'remove', name: shop }).catch(() => {});
    const by = { audit: true, user: 'ops', tokenId: admin.slice(4, 16), client: TLS.address, message: 'Admin call' };
    const added = { target: 'new', admin: false, grants: 1, targetTokenIds: [token.id], expectedRevision: 1 };
    expect(lines).toEqual([
      { ...by, operation: 'flush', status: 'OK' },
      { ...by, operation: 'flush', status: 'OK' },
      { ...by, operation: 'decommission', target: 'node-1', status: 'OK' },
      { ...by, operation: 'decommission', status: 'OK' },
      { ...by, operation: 'compact', target: 'node-1', status: 'UNIMPLEMENTED' },
      { ...by, operation: 'cancel split', status: 'UNIMPLEMENTED' },
      { ...by, operation: 'user add', ...added, status: 'OK' },
      { ...by, operation: 'user remove', expectedRevision: 1, status: 'INTERNAL' },
    ]);
  });

  test('has one denial per user or address and interval, ten in all, and counts the rest', () => {
    const { callerOf, admit, shop, lines, clock, denials } = setUp('require');
    for (let i = 0; i < 100; i++) get(callerOf(shop), 'secret-key');
    for (let i = 0; i < 100; i++) admit('secret-token', 'user', { ...TLS, address: `192.0.2.${i % 20}` });
    expect(lines).toHaveLength(10);
    expect(lines[0]).toMatchObject({ user: 'shop', operation: 'get', reason: 'permission_denied' });
    expect(lines[1]).toMatchObject({ client: '192.0.2.0', operation: 'endpoint', reason: 'unauthenticated' });
    clock.advance(10_000);
    get(callerOf(shop), 'secret-key');
    expect(lines.slice(10)).toMatchObject([{ omitted: 190 }, { user: 'shop' }]);
    expect([denials('permission_denied', true), denials('unauthenticated', true)]).toEqual([101, 100]);
    expect(JSON.stringify(lines)).not.toMatch(/secret|nkv_/);
  });
});

describe('backups', () => {
  test('refer an admin to the root token while there is no quorum', async () => {
    const { users, admit, callerOf } = setUp('require');
    const admin = users.add('ops', { isAdmin: true, grants: [] });
    users.hasQuorum = false;
    const fencing = callerOf(admin, 'backup').backup.node('n1').setFence({ lost: [] });
    await expect(fencing).rejects.toThrow('use the root token');
    users.isCaughtUp = false;
    expect((await (admit(admin, 'backup') as Refusal).error).message).toContain('use the root token');
    expect(admit(ROOT_TOKEN, 'backup')).not.toBeInstanceOf(Refusal);
  });

  test.each(['off', 'permissive'] as const)(
    'do not give the users to anyone but an admin under auth=%s',
    async (mode) => {
      const { verdict, shop } = setUp(mode, true);
      const verdicts = await Promise.all([undefined, shop, ROOT_TOKEN].map((token) => verdict(token, 'backup')));
      expect(verdicts).toEqual(['UNAUTHENTICATED', 'PERMISSION_DENIED', 'OK']);
    },
  );

  test('need no token under auth=off if the node has no users, or does not require TLS', async () => {
    const { access } = testAccess(new MemoryNode(new VirtualClock()), { requiresTls: true });
    expect(access.authenticate(undefined, TLS, { name: 'endpoint', need: 'backup' })).not.toBeInstanceOf(Refusal);
    expect(await setUp('off').verdict(undefined, 'backup', PLAINTEXT)).toBe('OK');
  });
});

describe('who did it', () => {
  const idOf = (number: number): string => String(number).padStart(32, '0');

  test.each(MODES)('%s logs a client once, with the ID that the Raft log gets', (mode) => {
    const { callerOf, shop, node, lines } = setUp(mode);
    const write = vi.spyOn(node, 'write');
    for (let i = 0; i < 3; i++) put(callerOf(shop), ['shop:secret'], idOf(1));
    const { clientId } = write.mock.lastCall[0].identity;
    expect(lines).toMatchObject([{ audit: true, user: 'shop', client: TLS.address, clientId }]);
    expect(JSON.stringify(lines)).not.toContain('secret');
  });

  test('a user with many clients hides no other user, and an omitted client is logged at a later write', () => {
    const { callerOf, shop, lines, clock } = setUp('require');
    const stream = callerOf(shop);
    for (let i = 1; i <= 1000; i++) put(stream, ['shop:1'], idOf(i));
    put(callerOf(ROOT_TOKEN), ['k'], idOf(0));
    clock.advance(60_000);
    put(stream, ['shop:1'], idOf(1000));
    expect(lines.slice(120)).toMatchObject([{ user: 'root' }, { omitted: 880 }, { user: 'shop' }]);
  });

  test.each(MODES)('%s logs the first page of a prefix delete at a bounded rate, without the prefix', async (mode) => {
    const { callerOf, shop, lines } = setUp(mode);
    const { forwarder } = callerOf(mode === 'off' ? undefined : shop);
    const scan = (fields) => forwarder.scan(scanQuery({ prefix: Buffer.from('shop:secret'), ...fields }));
    await scan({});
    await expect(scan({ forDelete: true, token: Buffer.from('later page') })).rejects.toThrow('scan token');
    expect(lines).toEqual([]);
    for (let i = 0; i < 100; i++) await scan({ forDelete: true });
    expect(lines).toMatchObject(
      new Array(60).fill({ operation: 'delete prefix', client: TLS.address, prefixBytes: 11 }),
    );
    expect(JSON.stringify(lines)).not.toContain('secret');
  });

  test('every step of a range delete needs a write grant for the range, and the first is logged', async () => {
    const { callerOf, shop, lines, node } = setUp('require');
    node.txn = async () => ({ ok: true, reads: [], writes: [] });
    const send = (prefix, step?) => {
      const deleteRange = { prefix: Buffer.from(prefix), startExclusive: false, endInclusive: false, step };
      return transact(callerOf(shop).forwarder, {}, { txn: { checks: [], reads: [], writes: [], deleteRange } });
    };
    await send('shop:');
    await send('shop:', Uint8Array.of(1));
    expect(lines).toMatchObject([{ operation: 'delete prefix', prefixBytes: 5 }]);
    for (const step of [undefined, Uint8Array.of(1)]) {
      for (const prefix of ['shared:', 'shop']) await expect(send(prefix, step)).rejects.toThrow('may not delete');
    }
  });

  test("a continuous backup's calls are counted, and hide no backup on another connection", async () => {
    const [clock, info] = [new VirtualClock(), vi.fn()];
    const audit = new AuditLog(clock, { info }, new RecordingMeter());
    const start = (origin) => audit.adminCall(undefined, origin, { operation: 'backup start' }, async () => {});
    for (let i = 0; i <= 60; i++, clock.advance(10_000)) await start(TLS);
    await start({ ...TLS });
    expect(info.mock.calls.map(([line]) => line)).toMatchObject([{}, { repeats: 59 }, {}]);
  });
});
