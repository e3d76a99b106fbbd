// Converts between `ReplicaReadResult` and the response of `ReadReplica`.
import type { MessageInitShape } from '@bufbuild/protobuf';
import { type ReadReplicaResponse, type ReadReplicaResponseSchema, ReplicaRefusal } from 'norikv-protocol';
import type { ReplicaReadResult } from '../../ports/salvage.js';

export const toReplicaResponse = (result: ReplicaReadResult): MessageInitShape<typeof ReadReplicaResponseSchema> => {
  if (result.kind !== 'page') {
    const refused = result.kind === 'diverged' ? ReplicaRefusal.DIVERGED : ReplicaRefusal.NO_REPLICA;
    return { refused, unused: result.kind === 'unused' };
  }
  const { applied, rows, end, isDamaged, prepared } = result;
  return {
    applied: { term: BigInt(applied.term), index: BigInt(applied.index) },
    rows: rows.map(({ key, value, version, expiresAtMs }) => ({
      key,
      value,
      term: BigInt(version.term),
      index: BigInt(version.index),
      expiresAtMs: BigInt(expiresAtMs),
    })),
    ...(end && { end }),
    damaged: isDamaged,
    prepared: prepared.map(({ key, index }) => ({ key, index: BigInt(index) })),
  };
};

export const replicaResultOf = (response: ReadReplicaResponse): ReplicaReadResult => {
  const { refused, unused, applied, rows, end, damaged, prepared } = response;
  if (refused === ReplicaRefusal.DIVERGED) return { kind: 'diverged' };
  if (refused !== undefined || applied === undefined) return { kind: unused ? 'unused' : 'no-state' };
  return {
    kind: 'page',
    applied: { term: Number(applied.term), index: Number(applied.index) },
    rows: rows.map(({ key, value, term, index, expiresAtMs }) => ({
      key,
      value,
      version: { term: Number(term), index: Number(index) },
      expiresAtMs: Number(expiresAtMs),
    })),
    end,
    isDamaged: damaged,
    prepared: prepared.map(({ key, index }) => ({ key, index: Number(index) })),
  };
};
