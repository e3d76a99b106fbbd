// Users in the meta state: their feature level, and the formats of level 4. NORI_UPDATE_GOLDEN=level-4 writes the
// golden file if it is missing.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { Rng, seedFromEnv } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import { capabilitiesOf } from '../../../src/domain/cluster/capabilities.js';
import { decodeMetaCommand, encodeMetaCommand, type MetaCommand } from '../../../src/domain/cluster/meta-command.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';
import { hexToBytes, toHex } from '../../../src/domain/codec/hex.js';
import type { UserChange } from '../../../src/domain/users/user.js';
import { add, bootstrapCommands, describeNode, read, token, write } from './samples.js';

const NEW = capabilitiesOf('0.1.0', { buildLevel: 4 });
const OLD = capabilitiesOf('0.1.0', { buildLevel: 3 });
const BINARY = { prefix: Uint8Array.of(0, 0xff), canWrite: true };
const CHANGES: readonly UserChange[] = [
  add('shop', [token(1)], [write('shop:'), read('ü')]),
  add('gone', [token(2)]),
  { kind: 'grant', name: 'shop', isAdmin: true, grants: [read(''), BINARY] },
  { kind: 'revoke', name: 'shop', isAdmin: false, grants: [read('ü')] },
  { kind: 'add-token', name: 'shop', token: token(3, 1_800_000_000_000) },
  { kind: 'drop-token', name: 'shop', tokenId: token(1).id },
  { kind: 'remove', name: 'gone' },
];
const USER_COMMANDS = CHANGES.map(
  (change, i): MetaCommand => ({ type: 'change-user', expectedRevision: i, changeId: 2 ** 52 + i, change }),
);
const COMMANDS = [...bootstrapCommands(NEW, NEW), ...USER_COMMANDS];

const stateAfter = (commands: readonly MetaCommand[]): MetaState => {
  const state = new MetaState();
  for (const [i, command] of commands.entries()) expect(state.apply(command, i + 2)).toEqual({ ok: true });
  return state;
};

describe('a cluster without users', () => {
  test('registers a version that older releases read as level 3', () => {
    const suffixOfOlderReleases = /[+.]level\.(\d+)$/;
    expect(suffixOfOlderReleases.exec(NEW.encoded)?.[1]).toBe('3');
  });

  test('keeps its level and its format, and admits nodes of level 3', () => {
    const state = stateAfter(bootstrapCommands(NEW, NEW));
    expect([state.level, state.supportedLevel, state.encode()[0]]).toEqual([3, 4, 3]);
    expect(state.apply({ type: 'register', node: describeNode('n1', OLD) }, 8)).toEqual({ ok: true });
    expect(state.apply({ type: 'join', node: describeNode('n3', OLD) }, 9)).toEqual({ ok: true });
    const older = describeNode('n4', capabilitiesOf('0.1.0', { buildLevel: 2 }));
    expect(state.apply({ type: 'join', node: older }, 10)).toMatchObject({ code: 'TOO_OLD' });
  });

  test('gets none while a member has level 3', () => {
    const state = stateAfter(bootstrapCommands(NEW, OLD));
    expect(state.apply(USER_COMMANDS[0]!, 9)).toMatchObject({ code: 'TOO_OLD' });
    expect(state.users.revision).toBe(0);
  });
});

test('a cluster that has had users refuses nodes of level 3, in a format that they can read', () => {
  const removal: MetaCommand = {
    type: 'change-user',
    expectedRevision: 7,
    changeId: 1,
    change: { kind: 'remove', name: 'shop' },
  };
  const state = MetaState.decode(stateAfter([...COMMANDS, removal]).encode());
  expect([state.level, state.users.users.size]).toEqual([4, 0]);
  expect(state.apply({ type: 'register', node: describeNode('n1', OLD) }, 20)).toMatchObject({ code: 'TOO_OLD' });
  expect(state.apply({ type: 'join', node: describeNode('n3', OLD) }, 21)).toMatchObject({ code: 'TOO_OLD' });
  // The epoch is part of these bytes, so changes of users have not moved it.
  expect(state.encodeWithoutUsers()).toEqual(stateAfter(bootstrapCommands(NEW, NEW)).encode());
});

test('reads and writes the golden entries and state of level 4', () => {
  const file = new URL('./golden/level-4.hex', import.meta.url);
  const written = [...COMMANDS.map(encodeMetaCommand), stateAfter(COMMANDS).encode()].map(toHex);
  if (process.env.NORI_UPDATE_GOLDEN === 'level-4' && !existsSync(file)) {
    mkdirSync(new URL('.', file), { recursive: true });
    writeFileSync(file, `${written.join('\n')}\n`);
  }
  const golden = readFileSync(file, 'utf8').trim().split(/\s+/);
  expect(written).toEqual(golden);
  const state = MetaState.decode(hexToBytes(golden.pop()!));
  expect(golden.map((hex) => decodeMetaCommand(hexToBytes(hex)))).toEqual(COMMANDS);
  expect([state.users.revision, ...state.users.users.values()]).toEqual([
    7,
    { name: 'shop', isAdmin: true, grants: [write('shop:'), read(''), BINARY], tokens: [token(3, 1_800_000_000_000)] },
  ]);
  expect([...state.nodes.keys()]).toEqual(['n1', 'n2']);
});

test('damaged bytes give a RangeError, or a value that can be applied and encoded again', () => {
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  const damage = (bytes: Uint8Array): Uint8Array => {
    const damaged = [...bytes];
    for (let left = rng.range(1, 3); left > 0; left--) {
      damaged.splice(rng.int(damaged.length), rng.int(3), ...rng.bytes(rng.int(3)));
    }
    return Uint8Array.from(rng.chance(0.2) ? damaged.slice(0, rng.int(damaged.length)) : damaged);
  };
  const decoded = <T>(decode: (bytes: Uint8Array) => T, bytes: Uint8Array): T | undefined => {
    try {
      return decode(damage(bytes));
    } catch (error) {
      expect(error, `NORI_SEED=${seed}`).toBeInstanceOf(RangeError);
      return undefined;
    }
  };
  const whole = stateAfter(COMMANDS).encode();
  let accepted = 0;
  for (let round = 0; round < Number(process.env.NORI_ROUNDS ?? 2000); round++) {
    const users = decoded(MetaState.decode, whole)?.users;
    const command = decoded(decodeMetaCommand, encodeMetaCommand(rng.pick(USER_COMMANDS)));
    if (command?.type !== 'change-user') continue;
    accepted++;
    expect(decodeMetaCommand(encodeMetaCommand(command)), `NORI_SEED=${seed}`).toEqual(command);
    users?.apply({ ...command, expectedRevision: users.revision });
  }
  expect(accepted).toBeGreaterThan(0);
});
