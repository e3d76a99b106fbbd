// The record that a cluster has its one Raft group by default.
import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { captureMeta } from '../../../src/core/integrity/check-hash.js';
import { encodeMetaFile, MetaGroup } from '../../../src/core/meta/meta-group.js';
import { capabilitiesOf } from '../../../src/domain/cluster/capabilities.js';
import { votersOnly } from '../../../src/domain/cluster/group-config.js';
import { decodeMetaCommand, encodeMetaCommand } from '../../../src/domain/cluster/meta-command.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';

const settings = { shardCount: 1024, groupCount: 1, replicationFactor: 1, protocolVersion: 1 };
const FORM = { type: 'form', settings, members: ['n1'] };
const POSITION = { term: 1, index: 2, config: votersOnly([1]) };

const formed = (form) => {
  const state = new MetaState();
  state.apply(decodeMetaCommand(encodeMetaCommand(form)), 1);
  const node = { id: 'n1', incarnation: 'a', capabilities: capabilitiesOf('1.0.0'), gossip: '', http: '', stores: [] };
  state.apply({ type: 'register', node }, 2);
  return state;
};
const reopened = (state) => MetaGroup.open({ load: async () => encodeMetaFile(POSITION, state) }, new VirtualClock());

test.each([FORM, { ...FORM, zoned: { zones: ['a'], layout: [['n1']] } }])(
  'only appends a byte to the command and the file, and raises no feature level (%#)',
  async (form) => {
    const [chosen, byDefault] = [formed(form), formed({ ...form, hasDefaultGroup: true })];
    expect([...encodeMetaCommand({ ...form, hasDefaultGroup: true })]).toEqual([...encodeMetaCommand(form), 1]);
    expect([...encodeMetaFile(POSITION, byDefault)]).toEqual([...encodeMetaFile(POSITION, chosen), 1]);
    expect(byDefault.level).toBe(chosen.level);
    expect((await reopened(byDefault)).state.hasDefaultGroup).toBe(true);
    expect((await reopened(chosen)).state.hasDefaultGroup).toBe(false);
  },
);

test('is not changed by a second bootstrap command, and ends with the commit of a split', () => {
  const chosen = formed(FORM);
  chosen.apply({ ...FORM, hasDefaultGroup: true }, 3);
  expect(chosen.hasDefaultGroup).toBe(false);
  const state = formed({ ...FORM, hasDefaultGroup: true });
  state.apply({ type: 'begin-split', attempt: 0, groupCount: 24 }, 3);
  expect(state.hasDefaultGroup).toBe(true);
  state.apply({ type: 'commit-split', attempt: 3 }, 4);
  expect(state.hasDefaultGroup).toBe(false);
});

test('does not make a replica differ from one that an older release has saved', async () => {
  const hashed = async (form) => {
    const bytes = [];
    await captureMeta(await reopened(formed(form))).hash({ hasher: { update: (chunk) => bytes.push(...chunk) } });
    return bytes;
  };
  expect(await hashed({ ...FORM, hasDefaultGroup: true })).toEqual([
    ...encodeMetaFile({ ...POSITION, term: 0, config: votersOnly([]) }, formed(FORM)),
  ]);
});
