// Both sides of the peer call `transactionViews` (docs/formats/peer-call.md), and the bytes of a transaction's view.
import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import { TransactionViewSchema } from 'norikv-protocol';
import { asGroupId } from '../../domain/cluster/groups.js';
import { malformedView } from '../../domain/kv/view.js';
import { PEER_CALLS } from '../../domain/peer-calls/call-table.js';
import type { CallHandler, PeerCalls } from '../../ports/peer-calls.js';
import { CONFLICT_CAUSES, type TxnViewCodec, type ViewCalls } from '../../ports/view-calls.js';
import { protobufCaller, protobufHandler } from './protobuf-call.js';
import { attemptOf, messageOf, RESPONSE_SLACK_MS } from './txn-calls.js';

const TIMEOUT_MS = 2_000;

export const txnViewCodec: TxnViewCodec = {
  encode: ({ baselines, queue, permit }) =>
    toBinary(
      TransactionViewSchema,
      create(TransactionViewSchema, { baselines: [...baselines], queue, ticket: permit }),
    ),
  decode(state) {
    try {
      const view = fromBinary(TransactionViewSchema, state);
      if (view.baselines.length === 0) throw new RangeError('the view has no baseline');
      return { baselines: view.baselines, queue: view.queue, permit: view.ticket };
    } catch (cause) {
      throw malformedView(cause);
    }
  },
};

/** Returns the calls of each other member. */
export const viewCaller = (peers: PeerCalls): ((member: string) => ViewCalls) => {
  const call = protobufCaller(PEER_CALLS.transactionViews, peers);
  return (member) => ({
    async baseline() {
      const { baseline, led } = await call(member, 'getBaseline', {}, TIMEOUT_MS);
      return { baseline: baseline!, led: led.map(asGroupId) };
    },
    async validate({ baseline, ranges, attempt, timeoutMs }) {
      const request = {
        baseline,
        ranges: ranges.map((range) => ({ ...range, groups: [...range.groups] })),
        attempt: attempt && messageOf(attempt),
        timeoutMs,
      };
      const response = await call(member, 'validate', request, timeoutMs + RESPONSE_SLACK_MS);
      const { isUnchanged, index, cause, keyCount } = response;
      return { conflict: isUnchanged ? undefined : { index, cause: CONFLICT_CAUSES[cause] ?? 'unknown' }, keyCount };
    },
    async finish(queue, permit, hasConflict) {
      await call(member, 'finish', { queue, ticket: permit, hasConflict }, TIMEOUT_MS);
    },
  });
};

export const viewHandler = (calls: ViewCalls): CallHandler =>
  protobufHandler(
    PEER_CALLS.transactionViews,
    {
      async getBaseline() {
        const { baseline, led } = await calls.baseline();
        return { baseline, led: [...led] };
      },
      async validate({ baseline, ranges, attempt, timeoutMs }) {
        const { conflict, keyCount } = await calls.validate({
          baseline,
          ranges: ranges.map(({ groups, start, end }) => ({ groups: groups.map(asGroupId), start, end })),
          attempt: attempt && attemptOf(attempt),
          timeoutMs,
        });
        if (conflict === undefined) return { isUnchanged: true, keyCount };
        return { index: conflict.index, cause: CONFLICT_CAUSES.indexOf(conflict.cause), keyCount };
      },
      async finish({ queue, ticket: permit, hasConflict }) {
        await calls.finish(queue, permit, hasConflict);
        return {};
      },
    },
    'This node does not know that call of a transaction view.',
  );
