// Empty objects through which readers, which take no lock, inform the writer and each other. A reader may lack the
// permission to write, so no command fails because a note cannot be stored or deleted.
import { BackupError } from '../backup-error.js';
import type { ObjectStore } from '../stores/object-store.js';
import { NOTES } from './layout.js';

/** How long a pin lasts. A reader that needs longer adds another. */
export const PIN_MS = 30 * 60_000;
const DAMAGE_NAME = /^notes\/b\d+\.damaged$/;
const PIN_NAME = /^notes\/(b\d+)-(\d+)-[0-9a-f]+\.pinned$/;
const RESTORE_NAME = /^notes\/([0-9a-f]{32})-(?:(b\d+)-(b\d+)\.replacing|.*\.restored)$/;

const succeeds = (request: Promise<void>): Promise<boolean> =>
  request.then(
    () => true,
    (error: unknown) => (error instanceof BackupError ? false : Promise.reject(error)),
  );

const leave = async (store: ObjectStore, name: string): Promise<string | undefined> =>
  (await succeeds(store.put(name, new Uint8Array(0)))) ? name : undefined;

/** Makes the next backup verify what it builds on. Returns the note's name if it was stored. */
export const noteDamage = (store: ObjectStore, id: string): Promise<string | undefined> =>
  leave(store, `${NOTES}${id}.damaged`);

/** Keeps prunes from removing a backup. Returns the note's name if it was stored. @param nonce hexadecimal */
export const pinBackup = (store: ObjectStore, id: string, nowMs: number, nonce: string): Promise<string | undefined> =>
  leave(store, `${NOTES}${id}-${Math.floor(nowMs)}-${nonce}.pinned`);

const restoredName = (clusterId: string, nodeId: string): string => `${NOTES}${clusterId}-${nodeId}.restored`;

/** Records that a node of the new cluster `clusterId` has been restored. Returns the note's name if it was stored. */
export const noteRestored = (store: ObjectStore, clusterId: string, nodeId: string): Promise<string | undefined> =>
  leave(store, restoredName(clusterId, nodeId));

export const wasRestored = async (store: ObjectStore, clusterId: string, nodeId: string): Promise<boolean> =>
  (await namesOfNotes(store)).includes(restoredName(clusterId, nodeId));

/** A cluster of which a node has been restored. It may never have run. */
export interface NotedRestore {
  readonly clusterId: string;
  /** The backup that it was restored from, and the destination's latest at that time. Only if it replaces another. */
  readonly restoredId: string | undefined;
  readonly latestId: string | undefined;
}

/** Lets later restores know of a successor that has no backup yet. Returns the note's name if it was stored. */
export const noteReplacing = (store: ObjectStore, restore: NotedRestore): Promise<string | undefined> =>
  leave(store, `${NOTES}${restore.clusterId}-${restore.restoredId}-${restore.latestId}.replacing`);

export const listRestores = async (store: ObjectStore): Promise<NotedRestore[]> =>
  (await namesOfNotes(store)).flatMap((name) => {
    const [, clusterId, restoredId, latestId] = RESTORE_NAME.exec(name) ?? [];
    return clusterId === undefined ? [] : { clusterId, restoredId, latestId };
  });

export const deleteNotes = async (store: ObjectStore, names: Iterable<string>): Promise<void> => {
  for (const name of names) await succeeds(store.delete(name));
};

export interface Notes {
  /** The names of the damage notes. */
  readonly damage: string[];
  readonly pinnedIds: Set<string>;
  readonly expiredPins: string[];
}

/** Another user's command may have created the directory. */
const namesOfNotes = async (store: ObjectStore): Promise<string[]> => {
  const names: string[] = [];
  try {
    for await (const { name } of store.list(NOTES)) names.push(name);
  } catch (error) {
    if (!(error instanceof BackupError && error.code === 'DESTINATION_DENIED')) throw error;
  }
  return names;
};

export const listNotes = async (store: ObjectStore, nowMs: number): Promise<Notes> => {
  const notes: Notes = { damage: [], pinnedIds: new Set(), expiredPins: [] };
  for (const name of await namesOfNotes(store)) {
    if (DAMAGE_NAME.test(name)) notes.damage.push(name);
    const [, id, timeMs] = PIN_NAME.exec(name) ?? [];
    if (id === undefined) continue;
    if (Math.abs(nowMs - Number(timeMs)) < PIN_MS) notes.pinnedIds.add(id);
    else notes.expiredPins.push(name);
  }
  return notes;
};
