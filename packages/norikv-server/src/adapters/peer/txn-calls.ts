// Both sides of the peer call `transactions` (docs/formats/peer-call.md).
import { asGroupId } from '../../domain/cluster/groups.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import { decodeTxn, decodeVerdict, encodeTxn, encodeVerdict } from '../../domain/kv/txn-codec.js';
import { NodeError } from '../../domain/node-error.js';
import { PEER_CALLS } from '../../domain/peer-calls/call-table.js';
import type { AttemptId } from '../../domain/txn/step.js';
import type { CallHandler, PeerCalls } from '../../ports/peer-calls.js';
import type { Decision, GroupResolutions, MemberTxnCalls } from '../../ports/txn-calls.js';
import { protobufCaller, protobufHandler } from './protobuf-call.js';

/** For resolves and inquiries, which their senders repeat. */
const TIMEOUT_MS = 1_500;
/** Added to a prepare's timeout, so that the callee reports an expired deadline itself. */
export const RESPONSE_SLACK_MS = 250;
/** By their numbers in the protocol. */
const DECISIONS: readonly Decision[] = ['running', 'commit', 'abort'];

interface AttemptMessage {
  readonly home: number;
  readonly term: bigint;
  readonly counter: bigint;
}

export const messageOf = ({ home, term, counter }: AttemptId): AttemptMessage => ({
  home,
  term: BigInt(term),
  counter: BigInt(counter),
});

export const attemptOf = (message: AttemptMessage | undefined): AttemptId => {
  if (message === undefined) throw new NodeError('INVALID_ARGUMENT', 'A call of a transaction names no attempt.');
  return { home: asGroupId(message.home), term: Number(message.term), counter: Number(message.counter) };
};

interface ResolveMessage {
  readonly group: number;
  readonly resolutions: {
    attempt?: AttemptMessage | undefined;
    index: bigint;
    commits: boolean;
    decisionIndex: bigint;
  }[];
}

const resolveMessageOf = ({ group, resolutions }: GroupResolutions): ResolveMessage => ({
  group,
  resolutions: resolutions.map(({ attempt, index, commits, decisionIndex = 0 }) => ({
    attempt: messageOf(attempt),
    index: BigInt(index),
    commits,
    decisionIndex: BigInt(decisionIndex),
  })),
});

const resolutionsOf = ({ group, resolutions }: ResolveMessage): GroupResolutions => ({
  group: asGroupId(group),
  resolutions: resolutions.map(({ attempt, index, commits, decisionIndex }) => ({
    attempt: attemptOf(attempt),
    index: Number(index),
    commits,
    decisionIndex: Number(decisionIndex) || undefined,
  })),
});

const scratch = new ByteWriter();

const encoded = <T>(value: T, encode: (value: T, to: ByteWriter) => void): Uint8Array => {
  scratch.reset(64 * 1024);
  encode(value, scratch);
  return scratch.view().slice();
};

/** Returns the calls of each other node. */
export const txnCaller = (peers: PeerCalls): ((nodeId: string) => MemberTxnCalls) => {
  const call = protobufCaller(PEER_CALLS.transactions, peers);
  return (nodeId) => ({
    async prepare({ group, attempt, txn, mayWait, holdsLocks, holder = '', identity, timeoutMs }) {
      const request = {
        group,
        attempt: messageOf(attempt),
        txn: encoded(txn, encodeTxn),
        mayWait,
        holdsLocks,
        holder,
        timeoutMs,
        ...(identity && {
          clientId: identity.clientId,
          sequence: BigInt(identity.sequence),
          ageMs: BigInt(identity.ageMs),
        }),
      };
      const vote = await call(nodeId, 'prepare', request, timeoutMs + RESPONSE_SLACK_MS);
      if (vote.isBusy) return 'busy';
      if (vote.isDecided) return 'decided';
      const stored = decodeVerdict(new ByteReader(vote.verdict));
      const verdict = vote.expiresAtMs === undefined ? stored : { ...stored, expiresAtMs: Number(vote.expiresAtMs) };
      return { group, term: Number(vote.term), index: Number(vote.index), verdict, bytes: vote.sizeBytes };
    },
    async resolve(group, resolutions) {
      await call(nodeId, 'resolve', resolveMessageOf({ group, resolutions }), TIMEOUT_MS);
    },
    async resolveGroups(all) {
      return (await call(nodeId, 'resolveGroups', { groups: all.map(resolveMessageOf) }, TIMEOUT_MS)).applied;
    },
    async inquire(home, all) {
      const inquiries = all.map(({ attempt, group, index }) => ({
        attempt: messageOf(attempt),
        group,
        index: BigInt(index),
      }));
      const { decisions, decisionIndexes, term } = await call(nodeId, 'inquire', { home, inquiries }, TIMEOUT_MS);
      // A missing or unknown decision must not end a part.
      return {
        decisions: all.map((_, at) => DECISIONS[decisions[at] ?? 0] ?? 'running'),
        decisionIndexes: decisionIndexes.map((index) => Number(index) || undefined),
        term: Number(term),
      };
    },
    async recordRange(group, range, timeoutMs) {
      await call(nodeId, 'recordRange', { ...range, group, timeoutMs }, timeoutMs + RESPONSE_SLACK_MS);
    },
    async contendedKeys() {
      const { keys } = await call(nodeId, 'listContendedKeys', {}, TIMEOUT_MS);
      return keys.map(({ group, key, waiters, waitMs }) => ({ group: asGroupId(group), key, waiters, waitMs }));
    },
  });
};

export const txnHandler = (calls: MemberTxnCalls): CallHandler =>
  protobufHandler(
    PEER_CALLS.transactions,
    {
      async prepare({ group, attempt, txn, mayWait, holdsLocks, holder, timeoutMs, clientId, sequence, ageMs }) {
        const identity = clientId
          ? { clientId, sequence: Number(sequence), floor: 0, ageMs: Number(ageMs) }
          : undefined;
        const part = { group: asGroupId(group), attempt: attemptOf(attempt), txn: decodeTxn(new ByteReader(txn)) };
        const vote = await calls.prepare({
          ...part,
          mayWait,
          holdsLocks,
          holder: holder || undefined,
          identity,
          timeoutMs,
        });
        if (vote === 'decided') return { isDecided: true };
        if (vote === 'busy') return { isBusy: true };
        const verdict = encoded(vote.verdict, encodeVerdict);
        const expiresAtMs = 'expiresAtMs' in vote.verdict ? BigInt(vote.verdict.expiresAtMs!) : undefined;
        return { term: BigInt(vote.term), index: BigInt(vote.index), verdict, sizeBytes: vote.bytes, expiresAtMs };
      },
      async resolve(request) {
        const { group, resolutions } = resolutionsOf(request);
        await calls.resolve(group, resolutions);
        return {};
      },
      resolveGroups: async ({ groups }) => ({ applied: await calls.resolveGroups(groups.map(resolutionsOf)) }),
      async inquire({ home, inquiries }) {
        const { decisions, decisionIndexes, term } = await calls.inquire(
          asGroupId(home),
          inquiries.map(({ attempt, group, index }) => ({
            attempt: attemptOf(attempt),
            group: asGroupId(group),
            index: Number(index),
          })),
        );
        return {
          decisions: decisions.map((decision) => DECISIONS.indexOf(decision)),
          decisionIndexes: decisionIndexes.some(Boolean) ? decisionIndexes.map((index) => BigInt(index ?? 0)) : [],
          term: BigInt(term),
        };
      },
      async recordRange({ group, start, end, clientId, timeoutMs }) {
        await calls.recordRange(asGroupId(group), { start, end, clientId }, timeoutMs);
        return {};
      },
      listContendedKeys: async () => ({ keys: [...(await calls.contendedKeys())] }),
    },
    'This node does not know that call of a transaction.',
  );
