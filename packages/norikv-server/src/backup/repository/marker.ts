// The marker identifies a destination as the repository of one cluster, and lists the clusters that have succeeded it.
import { shown } from '../../config/text.js';
import { BackupError } from '../backup-error.js';
import { isLitter } from '../stores/litter.js';
import { type ObjectStore, UnreadableError } from '../stores/object-store.js';
import {
  asDamage,
  DamageError,
  isObjectName,
  LOCKS,
  MARKER,
  NOTES,
  parseManifestName,
  SMALL_FILE,
  splitFolder,
} from './layout.js';
import { newestManifest } from './manifest.js';
import { asClusterId, asList, type Fields, parseJson, refuseNewerFormat, seal, unseal } from './sealed-json.js';

/** The format of a marker with a succession. */
const SUCCESSION_FORMAT = 3;
/** Stands in for a first cluster of which neither the marker nor a backup is left. */
const UNKNOWN_CLUSTER = '0'.repeat(32);

export interface Marker {
  /** The cluster whose backups are beside the marker. */
  readonly clusterId: string;
  /** See `Destination`. It is only `clusterId` until a successor has taken a backup. */
  readonly succession: readonly string[];
  /** Set if the marker is unreadable, and the other fields come from the manifests. */
  readonly damage: DamageError | undefined;
}

export const encodeMarker = (clusterId: string, succession: readonly string[] = []): Uint8Array =>
  seal(
    succession.every((id) => id === clusterId) ? { clusterId } : { format: SUCCESSION_FORMAT, clusterId, succession },
  );

const decodeMarker = (fields: Fields): Marker => {
  const clusterId = asClusterId(fields.clusterId);
  const succession = fields.format === SUCCESSION_FORMAT ? asList(fields.succession).map(asClusterId) : [clusterId];
  if (succession.length === 0) throw new RangeError('the succession is empty');
  return { clusterId, succession, damage: undefined };
};

/** Undefined if the destination holds no repository. */
export const readMarker = async (store: ObjectStore): Promise<Marker | undefined> => {
  const bytes = await store.get(MARKER, SMALL_FILE).catch((error: unknown) => {
    if (error instanceof UnreadableError && error.code !== 'DESTINATION_DENIED') return new Uint8Array(0);
    throw error;
  });
  // A later format may have another kind of checksum. With this kind, the format counts only if the checksum holds.
  const { format, sha256 } = ((bytes && parseJson(bytes)) ?? {}) as Fields;
  if (typeof format === 'number' && sha256 === undefined) refuseNewerFormat(store, MARKER, format, SUCCESSION_FORMAT);
  try {
    return unseal(store, MARKER, bytes, decodeMarker, SUCCESSION_FORMAT);
  } catch (error) {
    return rebuildMarker(store, asDamage(error));
  }
};

/** Backups are numbered across the clusters, so the last number of each gives the succession. */
const rebuildMarker = async (store: ObjectStore, damage: DamageError): Promise<Marker | undefined> => {
  const first = (await newestManifest(store))?.clusterId;
  const lastSequences = new Map<string, number>();
  for await (const { name } of store.list('')) {
    const { clusterId = first, rest = name } = splitFolder(name) ?? {};
    // This may be any directory, and a large one.
    if (first === undefined && lastSequences.size === 0 && rest === name && !mayBeInRepository(name)) break;
    const sequence = parseManifestName(rest)?.sequence;
    if (clusterId === undefined || sequence === undefined) continue;
    lastSequences.set(clusterId, Math.max(sequence, lastSequences.get(clusterId) ?? 0));
  }
  const succession = [...lastSequences].sort(([, a], [, b]) => a - b).map(([clusterId]) => clusterId);
  return succession.length === 0 ? undefined : { clusterId: first ?? UNKNOWN_CLUSTER, succession, damage };
};

/** @throws BackupError `REPOSITORY_FOREIGN` */
export const assertNoOtherFiles = async (store: ObjectStore): Promise<void> => {
  for await (const { name } of store.list('')) {
    if (mayBeInRepository(name)) continue;
    throw new BackupError(
      'REPOSITORY_FOREIGN',
      `${store.location} is not a backup repository, and holds other files, such as ${shown(name)}. ` +
        'Nothing was written. Choose an empty or new destination.',
    );
  }
};

/** Creates a repository, unless the destination holds other files. A concurrent command may have created it first. */
export const createMarker = async (store: ObjectStore, clusterId: string): Promise<Marker> => {
  await assertNoOtherFiles(store);
  const marker = { clusterId, succession: [clusterId], damage: undefined };
  if (await store.create(MARKER, encodeMarker(clusterId))) return marker;
  return (await readMarker(store)) ?? { ...marker, damage: new DamageError(store, MARKER, 'is damaged') };
};

const mayBeInRepository = (name: string): boolean =>
  isLitter(name) ||
  // Some S3 tools create an object for each folder.
  name === '' ||
  name.endsWith('/') ||
  name === MARKER ||
  name.startsWith(LOCKS) ||
  name.startsWith(NOTES) ||
  isObjectName(name) ||
  parseManifestName(name) !== undefined;

export const noRepository = (store: ObjectStore): BackupError =>
  new BackupError(
    'REPOSITORY_NOT_FOUND',
    `${store.location} is not a backup repository: it has no readable ${MARKER}. ` +
      'Give the destination that `norikv backup` wrote to.',
  );
