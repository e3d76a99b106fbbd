import { PacketCodec, resolveProtocol } from 'nori-swim';
import { expect, test } from 'vitest';

const MEMBERS_MAX = 65_535;

test('a push-pull with the maximum number of members can be decoded', () => {
  expect(() => resolveProtocol({ membersMax: MEMBERS_MAX + 1 })).toThrow('membersMax');
  const { membersMax } = resolveProtocol({ membersMax: MEMBERS_MAX });
  const member = { id: 'b', address: '10.0.0.1:7449', boot: 1, incarnation: 1, zone: '', metadata: new Uint8Array(0) };
  const alive = { type: 'alive', ...member, versionMin: 1, versionMax: 1 } as const;
  const records = new Array(membersMax).fill({ alive, state: 'alive', ageMs: 0 });
  const codec = new PacketCodec('');
  const reply = codec.decodeReply(codec.encode([{ type: 'push-pull-reply', records }]));
  expect(reply).toMatchObject({ records: { length: membersMax } });
});
