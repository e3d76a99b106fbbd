// Observes what keeps old data on a node at the storage itself, and not through the bookkeeping of snapshots or views.
import { baseFileSystem } from 'nori-io';
import { Lsm } from 'nori-lsm';
import { LsmStorage } from '../../../src/adapters/storage/lsm-storage.js';
import type { SimulatedNode } from './simulated-node.js';

/** By disk, of which each process has its own. */
const trees = new WeakMap<object, Lsm>();
const expiryPins = new WeakMap<object, Set<unknown>>();

const openTree = Lsm.open.bind(Lsm);
Lsm.open = (options) => {
  const opening = openTree(options);
  // The copy of a split is never read.
  if (options.dir.includes('/split/')) return opening;
  opening.then((tree) => trees.set(baseFileSystem(options.fs), tree)).catch(() => {});
  return opening;
};

const openStorage = LsmStorage.open.bind(LsmStorage);
LsmStorage.open = (options, durability) => {
  // The replay of a backup has no tracker.
  if (durability.pin === undefined) return openStorage(options, durability);
  const pins = new Set();
  expiryPins.set(baseFileSystem(options.fs), pins);
  const pin = durability.pin.bind(durability);
  durability.pin = (...args) => {
    const release = pin(...args);
    pins.add(release);
    return () => {
      pins.delete(release);
      release();
    };
  };
  return openStorage(options, durability);
};

/** Undefined if nothing keeps the node's compactions from dropping overwritten or expired values. */
export const pinProblem = ({ nodeId, parts, disk }: SimulatedNode): string | undefined => {
  // The storage of a released build is not observed.
  if (parts === undefined || !trees.has(disk)) return undefined;
  const { oldestSnapshotMs } = trees.get(disk)!.stats();
  if (oldestSnapshotMs > 0) return `${nodeId} has kept an LSM snapshot for ${Math.round(oldestSnapshotMs)} ms`;
  const { size } = expiryPins.get(disk)!;
  return size > 0 ? `${nodeId} keeps ${size} expiry pins` : undefined;
};

/** Whether the node keeps a pin, or runs a released build, whose pins cannot be seen. */
export const mayPin = (node: SimulatedNode): boolean =>
  pinProblem(node) !== undefined || (node.parts !== undefined && !trees.has(node.disk));
