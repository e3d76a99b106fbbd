// Combines the encryption status of several workers or nodes, and words it for `norikv status` and the dashboard.
import type { EncryptionStatus, KeyUsage, OldKey } from '../../ports/encryption.js';

export const isReleased = ({ neededBy, unknown }: OldKey): boolean => neededBy.length + unknown.length === 0;

const union = (...lists: readonly (readonly string[])[]): string[] => [...new Set(lists.flat())].sort();

/**
 * A key is released only if all who know it agree.
 * @param silent the nodes that the caller could not ask
 */
export const mergeOldKeys = (all: readonly OldKey[], silent: readonly string[] = []): OldKey[] =>
  union(all.map(({ keyId }) => keyId)).map((keyId) => {
    const same = all.filter((key) => key.keyId === keyId);
    return {
      keyId,
      neededBy: union(...same.map(({ neededBy }) => neededBy)),
      unknown: union(silent, ...same.map(({ unknown }) => unknown)),
    };
  });

/** The status of a node, from those of its workers, which all have the same keys. */
export const combineEncryption = (
  workers: readonly { readonly encryption?: EncryptionStatus | undefined }[],
): EncryptionStatus | undefined => {
  const all = workers.flatMap(({ encryption }) => encryption ?? []);
  if (all.length === 0) return undefined;
  const keys = new Map<string, KeyUsage>();
  for (const usage of all.flatMap((each) => each.keys)) {
    const { keyId } = usage;
    const { bytes = 0, isNeeded = false } = keys.get(keyId) ?? {};
    keys.set(keyId, { keyId, bytes: bytes + usage.bytes, isNeeded: isNeeded || usage.isNeeded });
  }
  const oldKeys = mergeOldKeys(all.flatMap((each) => each.oldKeys));
  return { currentKeyId: all[0]!.currentKeyId, keys: [...keys.values()], oldKeys };
};

export const describeOldKey = ({ keyId, neededBy, unknown }: OldKey): string => {
  const reasons = [
    ...(neededBy.length > 0 ? [`it is in use on ${neededBy.join(', ')}`] : []),
    ...(unknown.length > 0 ? [`there is no current report from ${unknown.join(', ')}`] : []),
  ];
  return reasons.length > 0
    ? `Keep encryption key ${keyId}: ${reasons.join(', and ')}.`
    : `No live data directory needs encryption key ${keyId}. Copies, volume snapshots and backups may still need it.`;
};
