// Index objects keep base manifests small. A base manifest does not repeat the pieces of earlier backups: those since
// the previous base move to an index object, which points to each group's previous one. Every piece is thus listed
// twice, unless a merge lists it again, and an idle group keeps one index object alive, but no old manifest.
import type { GroupId } from '../../domain/cluster/groups.js';
import type { ObjectStore } from '../stores/object-store.js';
import { asDamage, DamageError, objectName } from './layout.js';
import { decodeGroupId } from './manifest.js';
import { checkObject, getObject } from './objects.js';
import { isSameObject, type PieceChain, PieceDecoder, PieceEncoder, type StoredObject } from './pieces.js';
import { asCount, asFields, asList, seal, unseal } from './sealed-json.js';

/** A piece takes at most 220 bytes, with the name of its object. */
const INDEX_PIECES_MAX = 50_000;

/** Moves the pieces of `chains` to index objects, and returns each group's latest index object. */
export const writeIndexes = async (
  chains: ReadonlyMap<GroupId, PieceChain>,
  put: (bytes: Uint8Array) => Promise<StoredObject>,
  piecesMax = INDEX_PIECES_MAX,
): Promise<Map<GroupId, StoredObject | undefined>> => {
  const indexes = new Map<GroupId, StoredObject | undefined>();
  const batch = new Map<GroupId, PieceChain>();
  let room = piecesMax;
  const flush = async (): Promise<void> => {
    const pieces = new PieceEncoder();
    const groups = [...batch].map(([group, chain]) => ({ group, ...pieces.chain(chain) }));
    const object = await put(seal({ objects: pieces.objects(), groups }));
    for (const group of batch.keys()) indexes.set(group, object);
    batch.clear();
    room = piecesMax;
  };
  for (const [group, chain] of chains) {
    indexes.set(group, chain.index);
    for (let { snapshot, log } = chain; snapshot.length + log.length > 0;) {
      const part = { snapshot: snapshot.slice(0, room), log: log.slice(0, Math.max(0, room - snapshot.length)) };
      batch.set(group, { ...part, index: indexes.get(group) });
      snapshot = snapshot.slice(part.snapshot.length);
      log = log.slice(part.log.length);
      room -= part.snapshot.length + part.log.length;
      if (room === 0) await flush();
    }
  }
  if (batch.size > 0) await flush();
  return indexes;
};

/** The pieces of a chain, with those of the index objects that were followed. `index` is where that stopped. */
export interface ResolvedChain extends PieceChain {
  /** What each of those objects lists, oldest first, and then the chain's own pieces. */
  readonly links: readonly PieceChain[];
  readonly followed: readonly StoredObject[];
  /** Why `index` could not be followed. */
  readonly damage: DamageError | undefined;
}

/**
 * Follows the chains through their index objects, newest first, so that it reads each of them once.
 * @param stopAt the serial of an index object at which to stop a group's chain
 */
export const resolveChains = async (
  store: ObjectStore,
  chains: ReadonlyMap<GroupId, PieceChain>,
  stopAt: (group: GroupId) => number | undefined = () => undefined,
): Promise<Map<GroupId, ResolvedChain>> => {
  const walks = [...chains].map(([group, chain]) => ({
    group,
    index: chain.index,
    parts: [chain],
    followed: [] as StoredObject[],
    damage: undefined as DamageError | undefined,
  }));
  for (;;) {
    const open = walks.filter(({ group, index, damage }) => index && !damage && index.serial > (stopAt(group) ?? -1));
    if (open.length === 0) break;
    const object = open.map(({ index }) => index!).reduce((a, b) => (b.serial > a.serial ? b : a));
    const links = await readIndex(store, object).catch(asDamage);
    for (const walk of open.filter(({ index }) => isSameObject(index, object))) {
      const link = links instanceof DamageError ? links : (links.get(walk.group) ?? lacks(store, object, walk.group));
      if (link instanceof DamageError) walk.damage = link;
      else {
        walk.parts.push(link);
        walk.followed.push(object);
        walk.index = link.index;
      }
    }
  }
  return new Map(
    walks.map(({ group, parts, ...rest }) => {
      parts.reverse();
      const pieces = { snapshot: parts.flatMap(({ snapshot }) => snapshot), log: parts.flatMap(({ log }) => log) };
      return [group, { ...rest, ...pieces, links: parts }];
    }),
  );
};

const lacks = (store: ObjectStore, index: StoredObject, group: GroupId): DamageError =>
  new DamageError(store, objectName(index.sha256), `is malformed (it lacks group ${group})`);

const readIndex = async (store: ObjectStore, object: StoredObject): Promise<Map<GroupId, PieceChain>> => {
  const name = objectName(object.sha256);
  const bytes = await getObject(store, object);
  const damage = checkObject(store, object, bytes);
  if (damage !== undefined) throw damage;
  return unseal(store, name, bytes, (fields) => {
    const pieces = new PieceDecoder(fields.objects);
    // No MAC covers the serial of an index object, but the writer numbers new objects from it.
    if (asList(fields.objects).some((listed) => asCount(asList(listed)[0]) >= object.serial)) {
      throw new RangeError('it lists an object whose serial is not below its own');
    }
    const groups = asList(fields.groups).map(asFields);
    return new Map(groups.map((group) => [decodeGroupId(group.group), pieces.chain(group)]));
  });
};
