// Both sides of the `Snapshots` service (docs/formats/peer-call.md). Its messages have the shapes of the port's types,
// except that their lists are mutable, their group IDs plain numbers, and some names differ: `Hold` is the freeze, a
// ticket is a handle, and a holder is a pinner.

import { create, fromBinary, type MessageShape, toBinary } from '@bufbuild/protobuf';
import { NO_VALUE } from '../../domain/kv/read.js';
import { PEER_CALLS } from '../../domain/peer-calls/call-table.js';
import { decodeLogEnds, encodeLogEnds } from '../../domain/peer-calls/cut-step.js';
import type { CallHandler, PeerCalls } from '../../ports/peer-calls.js';
import type {
  CutPosition,
  FreezeReport,
  Handle,
  OpenRequest,
  PinRequest,
  ReleaseRequest,
  SnapshotMember,
  SnapshotMembers,
  SnapshotView,
  SnapshotViewCodec,
  StepRequest,
} from '../../ports/snapshot-calls.js';
import { protobufCaller, protobufHandler } from './protobuf-call.js';

const VIEW = PEER_CALLS.snapshots.service.method.open.output;

type ViewMessage = MessageShape<typeof VIEW>;

const messageOf = ({ cut, handle, pinners, pinnerOfGroup, prefix = NO_VALUE }: SnapshotView): ViewMessage =>
  create(VIEW, { cut, ticket: handle, holders: [...pinners], holderOfGroup: [...pinnerOfGroup], prefix });

const viewOf = ({ cut, ticket, holders, holderOfGroup, prefix }: ViewMessage): SnapshotView | undefined =>
  ticket && {
    cut,
    handle: ticket,
    pinners: holders,
    pinnerOfGroup: holderOfGroup,
    prefix: prefix.length > 0 ? prefix : undefined,
  };

export const snapshotViewCodec: SnapshotViewCodec = {
  encode: (view) => toBinary(VIEW, messageOf(view)),
  decode: (bytes) => {
    try {
      return viewOf(fromBinary(VIEW, bytes));
    } catch {
      return undefined;
    }
  },
};

/** The messages of a freeze have their positions as bytes, which are much faster to encode than a message for each. */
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
      (name: keyof typeof PEER_CALLS.snapshots.service.method) =>
      ({ handle, handles, ...rest }: { handle?: Handle; handles?: readonly Handle[]; cut?: string }): Promise<never> =>
        call(
          memberId,
          name,
          { ...rest, ticket: handle, tickets: handles } as object,
          Math.max(1, Math.ceil(timeoutMs)),
        ) as Promise<never>;
    return {
      open: async (request) => viewOf(await rpc('open')(request))!,
      pin: async (request) => viewOf(await rpc('pin')(request))!,
      prepare: rpc('prepare'),
      freeze: (request) => rpc('hold')(request).then(unpack<FreezeReport>),
      release: (request) => rpc('release')(pack(request)),
      get: rpc('get'),
      scan: rpc('scan'),
      describe: rpc('describe'),
      close: rpc('close'),
    };
  };
};

export const snapshotHandler = (member: SnapshotMember): CallHandler => {
  const served =
    <Request>(serve: (request: Request) => Promise<object>) =>
    ({ ticket, tickets, ...rest }: { ticket?: Handle; tickets?: Handle[] }) =>
      serve({ ...rest, handle: ticket, handles: tickets } as Request);
  const calls = {
    open: served((request: OpenRequest) => member.open(request).then(messageOf)),
    pin: served((request: PinRequest) => member.pin(request).then(messageOf)),
    prepare: member.prepare,
    hold: (request: StepRequest) => member.freeze(request).then(pack),
    release: served((request: Packed<ReleaseRequest>) => member.release(unpack(request))),
    get: served(member.get),
    scan: served(member.scan),
    describe: served(member.describe),
    close: served(member.close),
  };
  return protobufHandler(PEER_CALLS.snapshots, calls as never, 'This node does not know that snapshot call.');
};
