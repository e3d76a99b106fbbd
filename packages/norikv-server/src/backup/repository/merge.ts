// Rewrites the small pieces at the ends of a draft's logs as large ones (docs/formats/backup-repository.md#merging).
import type { EncryptionKey } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { ObjectStore } from '../stores/object-store.js';
import type { BackupState } from './backup-state.js';
import { checkDigest } from './encrypted-backup.js';
import type { GroupState } from './manifest.js';
import { type MergeLimits, planMerge } from './merge-plan.js';
import { type BufferPool, Packer } from './packer.js';
import { type ResolvedChain, resolveChains } from './piece-index.js';
import { PieceReader } from './piece-reader.js';
import { digestOf, inWriteOrder, type Piece, type PieceChain, type StoredObject } from './pieces.js';
import { forEachConcurrently } from './read-ahead.js';

export interface MergeContext {
  readonly store: ObjectStore;
  readonly pool: BufferPool;
  readonly key: EncryptionKey | undefined;
  readonly mergeLimits: MergeLimits;
  readonly isBeforeBurst: boolean;
  /** Its authenticated digests must cover all its pieces, also those that the draft has added. */
  readonly state: BackupState;
  put(bytes: Uint8Array): Promise<StoredObject>;
}

/**
 * Merges the logs of `state.groups`, if that is due, and returns the groups that have changed. It only adds objects, so
 * earlier backups keep their pieces until they are pruned. Every piece is checked before it gets a new CRC and seal.
 * @throws DamageError
 */
export const mergeLogs = async (context: MergeContext): Promise<Map<GroupId, GroupState>> => {
  const { store, key, state } = context;
  const chains = await resolveChains(store, state.groups);
  for (const { damage } of chains.values()) if (damage !== undefined) throw damage;
  const plan = planMerge(
    Array.from(chains.values(), ({ log }) => ({ log, logPieces: log.length })),
    context.mergeLimits,
    context.isBeforeBurst,
  );
  const groups = new Map<GroupId, GroupState>();
  if (plan === undefined) return groups;
  const inputs = new Map<GroupId, readonly Piece[]>();
  for (const [id, chain] of chains) {
    const pieces = chain.log.filter(({ object }) => object.serial >= plan.fromSerial);
    if (pieces.length === 0) continue;
    const damage = checkDigest(store, state, id, chain);
    if (damage !== undefined) throw damage;
    inputs.set(id, pieces);
  }
  for (const [id, merged] of await rewrite(context, inputs, plan.level)) {
    const chain = chains.get(id)!;
    const replaced = inputs.get(id)!.length;
    const log = chain.log.slice(0, -replaced).concat(merged);
    groups.set(id, {
      ...state.groups.get(id)!,
      ...replaceEnd(chain, replaced, merged),
      logPieces: log.length,
      ...(key !== undefined && { digest: digestOf({ snapshot: chain.snapshot, log }) }),
    });
  }
  return groups;
};

/** Reads in the order of writing, which fetches each object once, and then writes group by group. */
const rewrite = async (
  { store, pool, key, put }: MergeContext,
  inputs: ReadonlyMap<GroupId, readonly Piece[]>,
  level: number,
): Promise<Map<GroupId, Piece[]>> => {
  const pieces = [...inputs.values()].flat().sort(inWriteOrder);
  const reader = new PieceReader(store, pieces);
  const contents = new Map<Piece, Uint8Array>();
  // One load for each object, so that the requests in flight are for different objects.
  const batches: Piece[][] = [];
  for (const piece of pieces) {
    if (batches.at(-1)?.[0]?.object.serial === piece.object.serial) batches.at(-1)!.push(piece);
    else batches.push([piece]);
  }
  await forEachConcurrently(batches, async (batch) => {
    for (const piece of batch) contents.set(piece, await reader.read(piece, key));
  });
  const packer = new Packer(pool, async (bytes) => ({ ...(await put(bytes)), level }), key);
  const outputs = new Map<GroupId, Piece[]>();
  try {
    for (const [id, input] of inputs) {
      outputs.set(id, []);
      for (const piece of input) await packer.append(outputs.get(id)!, contents.get(piece)!);
    }
    await packer.flush();
  } catch (error) {
    await packer.abort(error as Error);
    throw error;
  }
  return outputs;
};

/**
 * The chain with its last log pieces replaced. It keeps the earlier index objects, except those that list no more than
 * the new one would. That bounds the length of the chain, and how often a piece is listed, by a logarithm.
 */
const replaceEnd = ({ links }: ResolvedChain, replaced: number, merged: readonly Piece[]): PieceChain => {
  let chain: PieceChain = { index: undefined, snapshot: [], log: merged };
  let remaining = replaced;
  for (const link of links.toReversed()) {
    if (remaining === 0 && countOf(link) > countOf(chain)) break;
    const kept = link.log.slice(0, Math.max(0, link.log.length - remaining));
    remaining -= link.log.length - kept.length;
    chain = { index: link.index, snapshot: link.snapshot.concat(chain.snapshot), log: kept.concat(chain.log) };
  }
  return chain;
};

const countOf = ({ snapshot, log }: PieceChain): number => snapshot.length + log.length;
