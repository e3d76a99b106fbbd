// Both sides of the `Snapshots` service (docs/formats/peer-call.md). Its messages have the shapes of the port's types,
// except that their lists are mutable, their tickets optional and their group IDs plain numbers.

import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import { PEER_CALLS } from '../../domain/peer-calls/call-table.js';
import { decodeLogEnds, encodeLogEnds } from '../../domain/peer-calls/cut-step.js';
import type { CallHandler, PeerCalls } from '../../ports/peer-calls.js';
import type {
  CutPosition,
  HoldReport,
  ReleaseRequest,
  SnapshotMember,
  SnapshotMembers,
  SnapshotViewCodec,
} from '../../ports/snapshot-calls.js';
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

/** The messages of a hold have their positions as bytes, which are much faster to encode than a message for each. */
type Packed<T> = Omit<T, 'positions'> & { readonly positions: Uint8Array };

const pack = <T extends { readonly positions: readonly CutPosition[] }>(message: T): Packed<T> => ({
  ...message,
  positions: encodeLogEnds(message.positions),
});

const unpack = <T>(message: Packed<T>): T => ({ ...message, positions: decodeLogEnds(message.positions) }) as T;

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
      hold: (request) => rpc('hold')(request).then(unpack<HoldReport>),
      release: (request) => rpc('release')(pack(request)),
      get: rpc('get'),
      scan: rpc('scan'),
      describe: rpc('describe'),
      close: rpc('close'),
    };
  };
};

export const snapshotHandler = (member: SnapshotMember): CallHandler => {
  const calls = {
    ...member,
    hold: (request: { readonly cut: string }) => member.hold(request).then(pack),
    release: (request: Packed<ReleaseRequest>) => member.release(unpack(request)),
  };
  return protobufHandler(PEER_CALLS.snapshots, calls as never, 'This node does not know that snapshot call.');
};
