import { describe, expect, test } from 'vitest';
import { ByteWriter } from '../../../src/domain/codec/byte-writer.js';
import { USER_LIMITS, type UserChange } from '../../../src/domain/users/user.js';
import { writeUser } from '../../../src/domain/users/user-codec.js';
import { UserTable } from '../../../src/domain/users/user-table.js';
import { commandProblem } from '../../../src/domain/users/user-validation.js';
import { add, read, token, write } from './samples.js';

const next = (table: UserTable, change: UserChange) =>
  table.apply({ expectedRevision: table.revision, changeId: table.revision + 1, change });

const after = (start: UserTable, ...changes: readonly UserChange[]): UserTable =>
  changes.reduce((table, change) => {
    const result = next(table, change);
    if (result instanceof UserTable) return result;
    throw new Error(result.why);
  }, start);

const SHOP = after(UserTable.EMPTY, add('shop', [token(1)], [write('shop:')]));
const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));

test('finds a user by any of its tokens until that token is dropped or the user is removed', () => {
  const both = after(SHOP, { kind: 'add-token', name: 'shop', token: token(2) });
  const namesIn = (table: UserTable) => [1, 2].map((number) => table.userOfToken(token(number).hash)?.name);
  expect(namesIn(both)).toEqual(['shop', 'shop']);
  expect(namesIn(after(both, { kind: 'drop-token', name: 'shop', tokenId: token(1).id }))).toEqual([undefined, 'shop']);
  expect(namesIn(after(both, { kind: 'remove', name: 'shop' }, add('shop')))).toEqual([undefined, undefined]);
  expect(namesIn(SHOP)).toEqual(['shop', undefined]);
});

test('keeps the object of a user that a change does not name', () => {
  expect(after(SHOP, add('other')).users.get('shop')).toBe(SHOP.users.get('shop'));
});

test('grants add up, and a revocation removes exactly what it names', () => {
  const grants = [read('shop:'), write('shop:'), read(''), read('')];
  const granted = after(SHOP, { kind: 'grant', name: 'shop', isAdmin: true, grants });
  expect(granted.users.get('shop')).toMatchObject({ isAdmin: true, grants: [write('shop:'), read('shop:'), read('')] });
  const revoked = after(granted, { kind: 'revoke', name: 'shop', isAdmin: false, grants: [write('shop:')] });
  expect(revoked.users.get('shop')).toMatchObject({ isAdmin: true, grants: [read('shop:'), read('')] });
  const demoted = after(revoked, { kind: 'revoke', name: 'shop', isAdmin: true, grants: [] });
  expect(demoted.users.get('shop')).toMatchObject({ isAdmin: false, grants: [read('shop:'), read('')] });
});

test.each<[UserChange, RegExp]>([
  [add('shop'), /already exists/],
  [{ kind: 'remove', name: 'nobody' }, /does not exist/],
  [{ kind: 'revoke', name: 'shop', isAdmin: false, grants: [write('shop:'), write('shop')] }, /Nothing was revoked/],
  [{ kind: 'revoke', name: 'shop', isAdmin: false, grants: [read('shop:')] }, /Nothing was revoked/],
  [{ kind: 'revoke', name: 'shop', isAdmin: true, grants: [] }, /not an admin/],
  [{ kind: 'drop-token', name: 'shop', tokenId: token(2).id }, /has no token/],
  [{ kind: 'add-token', name: 'shop', token: token(1) }, /same ID or hash/],
  [add('other', [{ ...token(2), hash: token(1).hash }]), /same ID or hash/],
  [add('other', [{ ...token(2), id: token(1).id }]), /same ID or hash/],
])('refuses change %#, which does not fit the users', (change, why) => {
  expect(next(SHOP, change)).toMatchObject({ why: expect.stringMatching(why) });
});

describe('a command that arrives again', () => {
  const first = { expectedRevision: 0, changeId: 1, change: add('shop', [token(1)]) };
  const removed = after(SHOP, { kind: 'remove', name: 'shop' });

  test('succeeds without bringing back the removed user, also after a snapshot', () => {
    for (const table of [removed, UserTable.decode(removed.encode())]) expect(table.apply(first)).toBe(table);
  });

  test('learns that it lost to another change', () => {
    expect(removed.apply({ ...first, changeId: 99 })).toMatchObject({ code: 'OTHER_REVISION' });
    expect(removed.apply({ ...first, expectedRevision: 1 })).toMatchObject({ code: 'OTHER_REVISION' });
  });

  test('has an unknown outcome after more than 256 changes, and is still not applied', () => {
    const busy = after(removed, ...times(254, (i) => add(`user${i}`)));
    expect(busy.apply(first)).toBe(busy);
    expect(after(busy, add('last')).apply(first)).toMatchObject({ code: 'REVISION_FORGOTTEN' });
  });
});

test('refuses a revision that does not exist yet', () => {
  expect(SHOP.apply({ expectedRevision: 2, changeId: 1, change: add('other') })).toMatchObject({ code: 'INVALID' });
});

describe('limits', () => {
  const refusal = (limit: number) => ({ code: 'INVALID', why: expect.stringContaining(String(limit)) });

  test('of grants and tokens hold across changes', () => {
    const { grantsPerUserMax, tokensPerUserMax } = USER_LIMITS;
    const grants = times(grantsPerUserMax, (i) => read(`${i}`));
    const full = after(UserTable.EMPTY, add('full', times(tokensPerUserMax, token), grants));
    const grant = { kind: 'grant', name: 'full', isAdmin: false, grants: [read('more')] } as const;
    expect(next(full, grant)).toMatchObject(refusal(grantsPerUserMax));
    expect(next(full, { kind: 'add-token', name: 'full', token: token(999) })).toMatchObject(refusal(tokensPerUserMax));
  });

  test('of bytes holds after a snapshot, and a removal makes room', () => {
    const large = (name: string) =>
      add(
        name,
        [],
        times(600, (i) => read(`${i}`.padEnd(1024))),
      );
    const table = UserTable.decode(after(UserTable.EMPTY, large('one')).encode());
    expect(next(table, large('two'))).toMatchObject(refusal(USER_LIMITS.bytesMax));
    expect([...after(table, { kind: 'remove', name: 'one' }, large('two')).users.keys()]).toEqual(['two']);
  });

  test('of users holds', () => {
    const to = new ByteWriter();
    for (const number of [1, 0, USER_LIMITS.usersMax - 1]) to.varint(number);
    for (let i = 1; i < USER_LIMITS.usersMax; i++)
      writeUser({ name: `u${i}`, isAdmin: false, grants: [], tokens: [] }, to);
    const full = after(UserTable.decode(to.view()), add('last'));
    expect(next(full, add('more'))).toMatchObject(refusal(USER_LIMITS.usersMax));
  });
});

describe('validation', () => {
  const problemOf = (change: UserChange) => commandProblem({ expectedRevision: 0, changeId: 1, change });

  test.each(['a', 'Shop-2.eu_west@example', '7', 'rooted', 'x'.repeat(64)])('accepts the name %s', (name) => {
    expect(problemOf(add(name))).toBeUndefined();
  });

  test.each(['', 'Root', '-a', 'a b', 'a\n', 'é', '\x1b[2J', 'x'.repeat(65), 'nkv_000102030405_secret'])(
    'refuses the name %j without repeating it',
    (name) => {
      expect(problemOf(add(name))).toMatch(/user/);
      if (name !== '') expect(problemOf(add(name))).not.toContain(name);
    },
  );

  test('refuses malformed arguments', () => {
    expect(problemOf(add('a', [], [read('x'.repeat(1024))]))).toBeUndefined();
    expect(problemOf(add('a', [], [read('x'.repeat(1025))]))).toMatch(/1025 bytes/);
    expect(problemOf(add('a', [{ ...token(1), hash: 'ab' }]))).toMatch(/32 bytes/);
    expect(problemOf({ kind: 'add-token', name: 'a', token: { ...token(1), id: 'ABCDEFABCDEF' } })).toMatch(/ID/);
    expect(problemOf({ kind: 'drop-token', name: 'a', tokenId: '' })).toMatch(/ID/);
    expect(problemOf({ kind: 'grant', name: 'a', isAdmin: false, grants: [] })).toMatch(/no permission/);
    expect(commandProblem({ expectedRevision: 0, changeId: 0, change: add('a') })).toMatch(/change ID/);
    expect(commandProblem({ expectedRevision: 2 ** 53, changeId: 1, change: add('a') })).toMatch(/revision/);
  });
});
