// Both sides of the `Snapshots` service (docs/formats/peer-call.md). Its messages have the shapes of the port's types,
// except that their lists are mutable, their tickets optional and their group IDs plain numbers.
import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import { PEER_CALLS } from '../../domain/peer-calls/call-table.js';
import type { CallHandler, PeerCalls } from '../../ports/peer-calls.js';
import type { SnapshotMember, SnapshotMembers, SnapshotViewCodec } from '../../ports/snapshot-calls.js';
import { protobufCaller, protobufHandler } from './protobuf-call.js';

const VIEW = PEER_CALLS.snapshots.service.method.open.output;

export const snapshotViewCodec: SnapshotViewCodec = {
  encode: ({ cut, ticket, holders, holderOfGroup }) =>
    toBinary(VIEW, create(VIEW, { cut, ticket, holders: [...holders], holderOfGroup: [...holderOfGroup] })),
  decode: (bytes) => {
    try {
      const { cut, ticket, holders, holderOfGroup } = fromBinary(VIEW, bytes);
      return ticket && { cut, ticket, holders, holderOfGroup };
    } catch {
      return undefined;
    }
  },
};

export const snapshotCaller = (calls: PeerCalls): SnapshotMembers => {
  const call = protobufCaller(PEER_CALLS.snapshots, calls);
  return (memberId, timeoutMs) => {
    const rpc =
      (name: keyof SnapshotMember) =>
      (request: object): Promise<never> =>
        call(memberId, name, request, Math.max(1, Math.ceil(timeoutMs))) as Promise<never>;
    return {
      open: rpc('open'),
      prepare: rpc('prepare'),
      hold: rpc('hold'),
      release: rpc('release'),
      get: rpc('get'),
      scan: rpc('scan'),
      describe: rpc('describe'),
      close: rpc('close'),
    };
  };
};

export const snapshotHandler = (member: SnapshotMember): CallHandler =>
  protobufHandler(PEER_CALLS.snapshots, member as never, 'This node does not know that snapshot call.');
