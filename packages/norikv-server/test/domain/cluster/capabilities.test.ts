import { expect, test } from 'vitest';
import { capabilitiesOf, decodeCapabilities } from '../../../src/domain/cluster/capabilities.js';
import { decodeMetaCommand, encodeMetaCommand } from '../../../src/domain/cluster/meta-command.js';

test.each([
  ['0.4.0+level.2', { buildLevel: 2 }, 2],
  ['0.4.0+supports.11.level.3', { buildLevel: 11 }, 11],
  ['0.4.0+held.from.11.level.3', { buildLevel: 11, hold: 3 }, 3],
  ['0.4.0+held.from.11.supports.11.level.3', { buildLevel: 11, hold: 12 }, 11],
  ['0.4.0+keys.plaintext.level.3', { buildLevel: 3, keyUse: 'plaintext' }, 3],
  ['0.4.0+keys.encrypted.held.from.11.supports.10.level.3', { buildLevel: 11, hold: 10, keyUse: 'encrypted' }, 10],
])('writes and reads the released text %s', (encoded, settings, level) => {
  const { buildLevel, hold, keyUse } = settings;
  const expected = { isKnown: true, version: '0.4.0', level, isHeld: hold !== undefined, buildLevel, keyUse, encoded };
  expect(capabilitiesOf('0.4.0', settings)).toEqual(expected);
  expect(decodeCapabilities(encoded)).toEqual(expected);
});

test.each(['1.0.0', '1.0.0-beta.1', '1.0.0+build.7', ''])(
  'the version %j round-trips, and has level 1 alone',
  (version) => {
    const settings = { buildLevel: 11, hold: 6, keyUse: 'encrypted' };
    expect(capabilitiesOf(version, settings)).toMatchObject({ version, level: 6, buildLevel: 11, keyUse: 'encrypted' });
    expect(decodeCapabilities(version)).toMatchObject({ isKnown: version !== '', version, level: 1, isHeld: false });
  },
);

test.each(['0.1.0', '0.1.0+level.12', '9.0.0+newer.part.supports.40.level.3', '1.level.03'])(
  'a command keeps the text %s, which this release would not write',
  (encoded) => {
    const capabilities = decodeCapabilities(encoded);
    const node = { id: 'n1', incarnation: 'a', capabilities, gossip: '', http: '', stores: [] };
    const bytes = encodeMetaCommand({ type: 'register', node });
    expect(new TextDecoder().decode(bytes)).toContain(encoded);
    expect(decodeMetaCommand(bytes).node).toEqual(node);
  },
);
