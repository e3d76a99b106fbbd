import { sha256 } from '../../adapters/process/sha256.js';
import type { ObjectStore } from '../stores/object-store.js';
import { asDamage, DamageError, isObjectName, OBJECTS, objectName, readFile } from './layout.js';
import type { StoredObject } from './pieces.js';
import { readAhead } from './read-ahead.js';

/** Always writes, even if the name exists: that object may be damaged. */
export const putObject = async (
  store: Pick<ObjectStore, 'put'>,
  serial: number,
  bytes: Uint8Array,
): Promise<StoredObject> => {
  const object = { serial, sha256: sha256(bytes), bytes: bytes.length };
  await store.put(objectName(object.sha256), bytes);
  return object;
};

/** Reads one byte more than the object should have, which is enough to tell that it is too long. */
export const getObject = (store: ObjectStore, object: StoredObject): Promise<Uint8Array | undefined> =>
  readFile(store, objectName(object.sha256), { offset: 0, bytes: object.bytes + 1 });

/** Like {@link getObject}, but in two ranges. A store that misreads offsets then fails here as it would in a restore. */
export const getObjectInRanges = async (
  store: ObjectStore,
  object: StoredObject,
  offset: number,
): Promise<Uint8Array | undefined> => {
  if (offset === 0) return getObject(store, object);
  const name = objectName(object.sha256);
  const [head, tail] = await Promise.all([
    readFile(store, name, { offset: 0, bytes: offset }),
    readFile(store, name, { offset, bytes: object.bytes + 1 - offset }),
  ]);
  return head && tail && Buffer.concat([head, tail]);
};

/** The size of each object, by name. */
export const listObjects = async (store: ObjectStore): Promise<Map<string, number>> => {
  const sizes = new Map<string, number>();
  for await (const { name, bytes } of store.list(OBJECTS)) if (isObjectName(name)) sizes.set(name, bytes);
  return sizes;
};

/** Whether all these objects exist and have their sizes. It reads the last byte of each. */
export const haveSizes = async (store: ObjectStore, objects: Iterable<StoredObject>): Promise<boolean> => {
  const readEnd = ({ sha256, bytes }: StoredObject) =>
    readFile(store, objectName(sha256), { offset: bytes - 1, bytes: 2 }).catch(asDamage);
  for await (const end of readAhead(objects, readEnd))
    if (end instanceof DamageError || end?.length !== 1) return false;
  return true;
};

/** @param foundBytes undefined if the object does not exist */
export const checkSize = (
  store: ObjectStore,
  object: StoredObject,
  foundBytes: number | undefined,
): DamageError | undefined => {
  if (foundBytes === object.bytes) return undefined;
  const name = objectName(object.sha256);
  if (foundBytes === undefined) return new DamageError(store, name, 'is missing');
  if (foundBytes > object.bytes) return new DamageError(store, name, `has more than its ${object.bytes} bytes`);
  return new DamageError(store, name, `has ${foundBytes} bytes instead of ${object.bytes}`);
};

export const checkObject = (
  store: ObjectStore,
  object: StoredObject,
  found: Uint8Array | undefined,
): DamageError | undefined =>
  found?.length === object.bytes && sha256(found) !== object.sha256
    ? new DamageError(store, objectName(object.sha256), 'does not match its SHA-256')
    : checkSize(store, object, found?.length);
