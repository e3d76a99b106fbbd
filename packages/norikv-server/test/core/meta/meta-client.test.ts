// A command that a member cannot read must never enter the log, because that member would exit.

import { systemClock } from 'nori-io';
import { expect, test, vi } from 'vitest';
import { MetaClient } from '../../../src/core/meta/meta-client.js';
import { MetaGroup, type MetaProposal } from '../../../src/core/meta/meta-group.js';
import { decodeCapabilities } from '../../../src/domain/cluster/capabilities.js';
import { META_GROUP } from '../../../src/domain/cluster/groups.js';
import { encodeMetaCommand, type MetaCommand } from '../../../src/domain/cluster/meta-command.js';
import type { GroupControl } from '../../../src/ports/group-control.js';
import type { ReplicatedLog } from '../../../src/ports/replicated-log.js';
import { ALONE, locatorOf } from '../fixture.js';

// Pretend that a command needs a higher feature level than the nodes have.
vi.mock('../../../src/domain/cluster/level-gate.js', async (original) => {
  const gate = await original<typeof import('../../../src/domain/cluster/level-gate.js')>();
  return { ...gate, COMMAND_LEVELS: { ...gate.COMMAND_LEVELS, decommission: 2 } };
});

const FORM: MetaCommand = {
  type: 'form',
  settings: { shardCount: 4, groupCount: 4, replicationFactor: 1, protocolVersion: 1 },
  members: ['n1'],
};

test('refuses a command at once while a member is too old for it', async () => {
  const meta = await MetaGroup.open({ load: async () => undefined, save: async () => {} }, systemClock);
  let index = 1;
  const apply = (command: MetaCommand) =>
    meta.apply({ group: META_GROUP, term: 1, index: ++index }, encodeMetaCommand(command));
  const proposed: unknown[] = [];
  const client = new MetaClient({
    clock: systemClock,
    meta,
    leaders: locatorOf(ALONE, undefined, systemClock),
    control: () => ({ leads: true }) as GroupControl,
    log: () =>
      ({
        propose: ([proposal]: { context: MetaProposal }[]) => {
          proposed.push(proposal);
          proposal!.context.resolve({ ok: true });
        },
      }) as unknown as ReplicatedLog,
    calls: undefined,
  });
  expect((await client.propose(FORM, 1000)).result).toEqual({ ok: true });
  apply(FORM);
  const described = { id: 'n1', incarnation: 'a', gossip: '', http: '', stores: [] };
  apply({ type: 'register', node: { ...described, capabilities: decodeCapabilities('0.0.9') } });
  const refused = client.propose({ type: 'decommission', id: 'n1', isLeaving: true }, 60_000);
  await expect(refused).rejects.toMatchObject({
    code: 'UNIMPLEMENTED',
    message: 'Node n1 runs version 0.0.9, which does not support this command. Upgrade it first.',
  });
  expect(proposed).toHaveLength(1);
  apply({ type: 'register', node: { ...described, capabilities: decodeCapabilities('0.1.0+level.2') } });
  expect((await client.propose({ type: 'decommission', id: 'n1', isLeaving: true }, 60_000)).result).toEqual({
    ok: true,
  });
  await meta.close();
});
