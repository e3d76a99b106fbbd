// Encodes and decodes manifests (docs/formats/backup-repository.md).
import { FEATURE_LEVEL } from '../../domain/cluster/features.js';
import { asGroupId, type GroupId, SHARD_COUNT } from '../../domain/cluster/groups.js';
import type { LogPosition } from '../../ports/backup.js';
import { BackupError } from '../backup-error.js';
import type { ObjectStore } from '../stores/object-store.js';
import type { ArchivedGroup, BackupHeader, Verification } from './backup.js';
import {
  asDamage,
  blockOf,
  DamageError,
  type ListedBackup,
  listBackups,
  parseManifestName,
  readFile,
} from './layout.js';
import { type Piece, type PieceChain, PieceDecoder, PieceEncoder } from './pieces.js';
import {
  asClusterId,
  asCount,
  asFields,
  asList,
  asText,
  type Fields,
  optional,
  REPOSITORY_FORMAT,
  seal,
  unseal,
} from './sealed-json.js';

/** Enough for a full backup of four terabytes, or two if it is encrypted. */
const MANIFEST_BYTES_MAX = 128 * 2 ** 20;

/** A group in a backup, and where its bytes are. */
export interface GroupState extends ArchivedGroup, PieceChain {
  /** What an encrypted backup stores in place of `checksum`. */
  readonly encryptedChecksum?: string | undefined;
  /** In an encrypted backup: `digestOf` all pieces, including those in index objects. */
  readonly digest?: string | undefined;
}

/** Set only for an encrypted backup. Until `decryptState`, its users are empty and its groups have no checksums. */
export interface EncryptionFields {
  readonly keyId?: string | undefined;
  readonly mac?: string | undefined;
  readonly encryptedUsers?: string | undefined;
}

/** Entries that follow those of the parent's group. */
export interface LogExtension extends Pick<GroupState, 'position' | 'checksum' | 'encryptedChecksum' | 'timeMs'> {
  readonly log: readonly Piece[];
}

export type ShardLayout = Pick<BackupHeader, 'groupCount' | 'groupOfShard'>;

/** A base manifest has no parent and describes its whole backup. An increment has only what differs from its parent. */
export interface Manifest extends EncryptionFields {
  readonly clusterId: string;
  readonly featureLevel: number;
  readonly isSourceEncrypted?: boolean | undefined;
  readonly hasDefaultGroup?: boolean | undefined;
  readonly replicationFactor?: number | undefined;
  readonly markedSinceMs?: number | undefined;
  readonly verified?: Verification | undefined;
  readonly parent: ListedBackup | undefined;
  readonly layout: ShardLayout | undefined;
  readonly users: Uint8Array | undefined;
  readonly groups: ReadonlyMap<GroupId, GroupState | LogExtension>;
}

type Identity = Pick<ListedBackup, 'sequence' | 'timeMs' | 'kind'>;

export const isWholeGroup = (group: GroupState | LogExtension): group is GroupState => 'snapshotPosition' in group;

export const encodeManifest = ({ sequence, timeMs, kind }: Identity, manifest: Manifest): Uint8Array => {
  const { clusterId, featureLevel, verified, parent, layout, users, keyId, mac, encryptedUsers } = manifest;
  const pieces = new PieceEncoder();
  const groups = [...manifest.groups].map(([id, group]) => ({
    group: id,
    position: encodePosition(group.position),
    checksum: keyId === undefined ? group.checksum : group.encryptedChecksum,
    timeMs: group.timeMs,
    ...(isWholeGroup(group) && {
      snapshotPosition: encodePosition(group.snapshotPosition),
      snapshotBytes: group.snapshotBytes,
      logBytes: group.logBytes,
      logPieces: group.logPieces,
      digest: group.digest,
    }),
    ...pieces.chain({ index: undefined, snapshot: [], ...group }),
  }));
  return seal({
    ...(keyId !== undefined && { format: REPOSITORY_FORMAT, keyId, mac }),
    clusterId,
    sequence,
    timeMs,
    kind,
    featureLevel,
    sourceEncrypted: manifest.isSourceEncrypted || undefined,
    defaultGroup: manifest.hasDefaultGroup || undefined,
    replicationFactor: manifest.replicationFactor,
    markedSinceMs: manifest.markedSinceMs,
    verified: verified && [verified.writerMs, verified.clusterMs],
    parent: parent?.name,
    groupCount: layout?.groupCount,
    groupOfShard: layout && [...layout.groupOfShard],
    users: keyId === undefined ? users && Buffer.from(users).toString('base64') : encryptedUsers,
    objects: pieces.objects(),
    groups,
  });
};

/** @throws BackupError `BACKUP_CORRUPT`, `REPOSITORY_NEWER_FORMAT` */
export const readManifest = async (store: ObjectStore, listed: ListedBackup): Promise<Manifest> => {
  if ((listed.bytes ?? 0) > MANIFEST_BYTES_MAX) {
    throw new DamageError(store, listed.name, `is larger than ${MANIFEST_BYTES_MAX / 2 ** 20} MiB`);
  }
  return unseal(store, listed.name, await readFile(store, listed.name), (fields) => {
    const featureLevel = asCount(fields.featureLevel);
    refuseNewerLevel(`Backup ${listed.id} in ${store.location}`, featureLevel);
    if (fields.sequence !== listed.sequence || fields.timeMs !== listed.timeMs || fields.kind !== listed.kind) {
      throw new RangeError('its name belongs to another backup');
    }
    const pieces = new PieceDecoder(fields.objects);
    const isEncrypted = fields.format !== 1;
    const users = optional(fields.users, asBase64);
    return {
      clusterId: asClusterId(fields.clusterId),
      featureLevel,
      ...(fields.sourceEncrypted === true && { isSourceEncrypted: true }),
      ...(fields.defaultGroup === true && { hasDefaultGroup: true }),
      replicationFactor: optional(fields.replicationFactor, asCount),
      markedSinceMs: optional(fields.markedSinceMs, asCount),
      verified: optional(fields.verified, decodeVerification),
      parent: optional(fields.parent, (name) => decodeParent(name, listed)),
      layout: optional(fields.groupCount, (groupCount) => decodeLayout(groupCount, fields.groupOfShard)),
      users: users === undefined ? undefined : new Uint8Array(isEncrypted ? [] : Buffer.from(users, 'base64')),
      ...(isEncrypted && {
        keyId: asText(fields.keyId, /^[0-9a-f]{32}$/),
        mac: asText(fields.mac, /^[0-9a-f]{64}$/),
        encryptedUsers: users,
      }),
      groups: new Map(asList(fields.groups).map((group) => decodeGroup(asFields(group), pieces, isEncrypted))),
    };
  });
};

/** The newest manifest that is readable. */
export const newestManifest = async (store: ObjectStore): Promise<Manifest | undefined> => {
  for (const listed of (await listBackups(store)).reverse()) {
    const manifest = await readManifest(store, listed).catch(asDamage);
    if (!(manifest instanceof DamageError)) return manifest;
  }
  return undefined;
};

export const refuseNewerLevel = (subject: string, featureLevel: number): void => {
  if (featureLevel <= FEATURE_LEVEL) return;
  throw new BackupError(
    'REPOSITORY_NEWER_FORMAT',
    `${subject} has feature level ${featureLevel}, and this version supports up to level ${FEATURE_LEVEL}. ` +
      'Nothing was changed. Use a newer version of norikv.',
  );
};

export const decodeGroupId = (value: unknown): GroupId => asGroupId(asCount(value, 1, SHARD_COUNT));

const asBase64 = (value: unknown): string => asText(value, /^[\w+/=]*$/);

const encodePosition = ({ term, index }: LogPosition): number[] => [term, index];

const decodePosition = (value: unknown): LogPosition => {
  const [term, index] = asList(value);
  return { term: asCount(term), index: asCount(index) };
};

const decodeVerification = (value: unknown): Verification => {
  const [writerMs, clusterMs] = asList(value);
  return { writerMs: asCount(writerMs), clusterMs: asCount(clusterMs) };
};

const decodeParent = (name: unknown, { sequence }: ListedBackup): ListedBackup => {
  const parent = parseManifestName(asText(name, /./));
  if (parent !== undefined && parent.sequence < sequence && blockOf(parent.sequence) === blockOf(sequence)) {
    return parent;
  }
  throw new RangeError('its parent is not an earlier manifest of its block');
};

const decodeLayout = (count: unknown, groups: unknown): ShardLayout => {
  const groupCount = asCount(count, 1, SHARD_COUNT);
  return { groupCount, groupOfShard: Uint16Array.from(asList(groups), (group) => asCount(group, 1, groupCount)) };
};

const decodeGroup = (
  fields: Fields,
  pieces: PieceDecoder,
  isEncrypted: boolean,
): [GroupId, GroupState | LogExtension] => {
  const id = decodeGroupId(fields.group);
  const end = {
    position: decodePosition(fields.position),
    checksum: isEncrypted ? undefined : optional(fields.checksum, asCount),
    encryptedChecksum: isEncrypted ? optional(fields.checksum, asBase64) : undefined,
    timeMs: optional(fields.timeMs, asCount),
  };
  const chain = pieces.chain(fields);
  if (fields.snapshotPosition === undefined) return [id, { ...end, log: chain.log }];
  const totals = {
    snapshotBytes: asCount(fields.snapshotBytes),
    logBytes: asCount(fields.logBytes),
    logPieces: asCount(fields.logPieces),
    ...(isEncrypted && { digest: asText(fields.digest, /^(?:[0-9a-f]{64})?$/) }),
  };
  return [id, { ...end, snapshotPosition: decodePosition(fields.snapshotPosition), ...totals, ...chain }];
};
