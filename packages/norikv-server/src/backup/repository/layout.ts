// The names in a repository (docs/formats/backup-repository.md).
import { BackupError } from '../backup-error.js';
import { type ObjectInfo, type ObjectStore, UnreadableError } from '../stores/object-store.js';
import type { BackupSummary } from './backup.js';

export const MARKER = 'norikv-backups.json';
const MANIFESTS = 'backups/';
export const OBJECTS = 'objects/';
export const LOCKS = 'locks/';
export const NOTES = 'notes/';
/** An empty object that marks a destination before it has a marker. Every release ignores an unknown note. */
export const INITIALIZED: string = `${NOTES}initialized`;
/** Two levels down, where a backup does not remove the temporary file of a running undo. */
export const UNDO_RECORDS = 'undo/records/';
/** As much of the marker or a lock as is read. A longer one is damaged. */
export const SMALL_FILE = { offset: 0, bytes: 64 * 1024 };

/** A manifest's parent is always in the same block of this many sequence numbers. */
const BLOCK_LENGTH = 128;
const MANIFEST_NAME = /^backups\/(\d{10,15})-(\d{1,15})-(full|incremental|recovery)-(\d{1,15})\.json$/;
const OBJECT_NAME = /^objects\/[0-9a-f]{64}$/;

/** A manifest, as far as its name describes it. */
export interface ListedBackup extends BackupSummary {
  readonly name: string;
  readonly sequence: number;
  /** The manifest's size, if it comes from a listing. */
  readonly bytes?: number;
}

/** The folder of a successor's repository, in the destination of its first predecessor. */
export const folderOf = (clusterId: string): string => `cluster-${clusterId}/`;

/** Undefined unless the name is in the folder of a successor. */
export const splitFolder = (name: string): { readonly clusterId: string; readonly rest: string } | undefined => {
  const [, clusterId, rest = ''] = /^cluster-([0-9a-f]{32})\/(.*)$/.exec(name) ?? [];
  return clusterId === undefined ? undefined : { clusterId, rest };
};

export const blockOf = (sequence: number): number => Math.floor(sequence / BLOCK_LENGTH);

export const objectName = (sha256: string): string => OBJECTS + sha256;

export const isObjectName = (name: string): boolean => OBJECT_NAME.test(name);

export const listedBackup = (facts: Omit<ListedBackup, 'id' | 'name'>): ListedBackup => {
  const { sequence, timeMs, kind, addedBytes } = facts;
  const name = `${MANIFESTS}${String(sequence).padStart(10, '0')}-${timeMs}-${kind}-${addedBytes}.json`;
  return { id: `b${sequence}`, timeMs, kind, addedBytes, sequence, name };
};

export const summaryOf = ({ id, timeMs, kind, addedBytes, keyId }: BackupSummary): BackupSummary => ({
  id,
  timeMs,
  kind,
  addedBytes,
  ...(keyId !== undefined && { keyId }),
});

/** Undefined if it is not the name of a manifest. */
export const parseManifestName = (name: string): ListedBackup | undefined => {
  const [, sequence, timeMs, kind, addedBytes] = MANIFEST_NAME.exec(name) ?? [];
  if (kind === undefined) return undefined;
  const listed = listedBackup({
    sequence: Number(sequence),
    timeMs: Number(timeMs),
    kind: kind as BackupSummary['kind'],
    addedBytes: Number(addedBytes),
  });
  return listed.name === name ? listed : undefined;
};

/** Oldest first, with the size of each manifest. Reads none of them. */
export const listBackups = async (store: ObjectStore): Promise<(ListedBackup & ObjectInfo)[]> => {
  const backups: (ListedBackup & ObjectInfo)[] = [];
  for await (const { name, bytes } of store.list(MANIFESTS)) {
    const listed = parseManifestName(name);
    if (listed !== undefined) backups.push({ ...listed, bytes });
  }
  return backups.sort((a, b) => a.sequence - b.sequence || (a.name < b.name ? -1 : 1));
};

/** A file of the repository is missing or damaged. */
export class DamageError extends BackupError {
  /** @param problem continues a sentence that begins with the file's name */
  constructor(
    store: ObjectStore,
    readonly file: string,
    readonly problem: string,
    /** The bytes may be intact. */
    readonly isUnread = false,
  ) {
    super(
      'BACKUP_CORRUPT',
      `${file} in ${store.location} ${problem}. \`norikv verify\` shows which backups are whole.`,
    );
  }
}

/** Like `store.get`, but a file that the store has and cannot read is damage, which a new backup can replace. */
export const readFile = (
  store: ObjectStore,
  ...[name, part]: Parameters<ObjectStore['get']>
): Promise<Uint8Array | undefined> =>
  store.get(name, part).catch((error: unknown) => {
    throw error instanceof UnreadableError
      ? new DamageError(store, name, `cannot be read (${error.reason})`, true)
      : error;
  });

/** Returns a {@link DamageError}, and throws any other error. */
export const asDamage = (error: unknown): DamageError => {
  if (error instanceof DamageError) return error;
  throw error;
};
