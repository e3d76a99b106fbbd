// Reconstructs the rest of a rebuilt manifest from the stale manifest, if any, the tables and the WAL.
//
// - Sequence numbers continue after the largest one found, plus a gap of one. The gap prevents any replay of a WAL that
//   a crash leaves in place.
// - Range tombstones come from the stale manifest and the WAL.
// - Keyspaces come from the stale manifest. Any ID above its `lastKeyspace` becomes a keyspace named `recovered-N`.
import { LOG_DIR } from '../manifest/directory.js';
import type { KeyspaceMeta } from '../manifest/keyspace-meta.js';
import type { ManifestState, VersionEdit } from '../manifest/version-edit.js';
import type { KeyFinding } from './detect-keyspaces.js';
import type { Examination } from './examine.js';
import type { LogTables } from './log-tables.js';

/** What the rebuild found in the tables and the WAL. */
export interface Recovered {
  readonly keys: KeyFinding;
  readonly log: LogTables | undefined;
}

/** Returns the manifest without tables and file numbers, and the keyspaces recreated under generated names. */
export const recoveredState = (
  found: Examination,
  { keys, log }: Recovered,
): { readonly edit: VersionEdit; readonly keyspaces: readonly KeyspaceMeta[] } => {
  const old = found.manifest.found?.state;
  const ranges = [...(old?.ranges.values() ?? []), ...(log?.ranges ?? [])];
  const newest = Math.max(
    old?.flushedSeq ?? 0,
    old?.usedSeq ?? 0,
    log?.largestSeq ?? 0,
    ...found.tables.map(({ largestSeq, sequence }) => Math.max(largestSeq, sequence)),
    ...ranges.map(({ seq }) => seq),
  );
  const keyspaces = recoveredKeyspaces(old, keys.keyspaces);
  const mappedKeys = old?.mappedKeys ?? keys.hasMappedKeys;
  const largestKeyspace = Math.max(found.log.largestKeyspace, ...keys.keyspaces);
  return {
    keyspaces,
    edit: {
      ...(old === undefined ? {} : withoutTables(old)),
      ownLog: old?.ownLog ?? found.names.includes(LOG_DIR),
      mappedKeys,
      flushedSeq: newest + 1,
      usedSeq: newest + 1,
      keyspaces: [...(old?.keyspaces.values() ?? []), ...keyspaces],
      lastKeyspace: mappedKeys ? Math.max(old?.lastKeyspace ?? 0, largestKeyspace) : 0,
      addedRanges: ranges,
    },
  };
};

const withoutTables = (state: ManifestState): VersionEdit => {
  const { added: _, logPosition: __, logEnd: ___, ...rest } = state.snapshot();
  return rest;
};

/** Names the unknown keyspace IDs. An ID that the stale manifest has used but no longer lists was dropped. */
const recoveredKeyspaces = (old: ManifestState | undefined, numbers: readonly number[]): KeyspaceMeta[] => {
  if (old?.mappedKeys === false) return [];
  const taken = new Set([...(old?.keyspaces.values() ?? [])].map(({ name }) => name));
  return numbers
    .filter((id) => id > (old?.lastKeyspace ?? 0))
    .map((id) => {
      let name = `recovered-${id}`;
      while (taken.has(name)) name += '+';
      return { id, name, settings: {} };
    });
};
