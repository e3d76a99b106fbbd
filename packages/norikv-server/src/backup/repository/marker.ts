// The marker identifies a destination as the repository of one cluster.
import { shown } from '../../config/text.js';
import { BackupError } from '../backup-error.js';
import { isLitter } from '../stores/litter.js';
import { type ObjectStore, UnreadableError } from '../stores/object-store.js';
import { asDamage, DamageError, isObjectName, LOCKS, MARKER, NOTES, parseManifestName, SMALL_FILE } from './layout.js';
import { newestManifest } from './manifest.js';
import { asClusterId, type Fields, parseJson, refuseNewerFormat, seal, unseal } from './sealed-json.js';

export interface Marker {
  readonly clusterId: string;
  /** Set if the marker is unreadable, and the cluster ID comes from a manifest. */
  readonly damage: DamageError | undefined;
}

export const encodeMarker = (clusterId: string): Uint8Array => seal({ clusterId });

/** Undefined if the destination holds no repository. */
export const readMarker = async (store: ObjectStore): Promise<Marker | undefined> => {
  const bytes = await store.get(MARKER, SMALL_FILE).catch((error: unknown) => {
    if (error instanceof UnreadableError && error.code !== 'DESTINATION_DENIED') return new Uint8Array(0);
    throw error;
  });
  // A later format may have another kind of checksum. With this kind, the format counts only if the checksum holds.
  const { format, sha256 } = ((bytes && parseJson(bytes)) ?? {}) as Fields;
  if (typeof format === 'number' && sha256 === undefined) refuseNewerFormat(store, MARKER, format);
  try {
    return { clusterId: unseal(store, MARKER, bytes, ({ clusterId }) => asClusterId(clusterId)), damage: undefined };
  } catch (error) {
    const damage = asDamage(error);
    const manifest = await newestManifest(store);
    return manifest && { clusterId: manifest.clusterId, damage };
  }
};

/** Creates a repository, unless the destination holds other files. A concurrent command may have created it first. */
export const createMarker = async (store: ObjectStore, clusterId: string): Promise<Marker> => {
  for await (const { name } of store.list('')) {
    // Some S3 tools create an object for each folder.
    if (isOurs(name) || isLitter(name) || name === '' || name.endsWith('/')) continue;
    throw new BackupError(
      'REPOSITORY_FOREIGN',
      `${store.location} is not a backup repository, and holds other files, such as ${shown(name)}. ` +
        'Nothing was written. Choose an empty or new destination.',
    );
  }
  if (await store.create(MARKER, encodeMarker(clusterId))) return { clusterId, damage: undefined };
  return (await readMarker(store)) ?? { clusterId, damage: new DamageError(store, MARKER, 'is damaged') };
};

const isOurs = (name: string): boolean =>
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
