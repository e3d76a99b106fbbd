import type { Clock, FileSystem, TimerHandle } from 'nori-io';
import { type KeyUsage, NO_KEY } from '../../ports/encryption.js';
import type { Logger } from '../../ports/logger.js';
import { type DataDir, STORE_DIR, workerKeyIds } from './data-dir.js';
import { storeBytesByKey } from './data-keys.js';

const INTERVAL_MS = { rotating: 1_000, settled: 10_000 };
/** A survey opens every file, so a large store is surveyed less often. */
const INTERVAL_MS_PER_GIB = 1_000;

export interface KeySurveyDependencies {
  /** With the node's keys. */
  readonly fs: FileSystem;
  readonly dir: string;
  readonly dataDir: DataDir;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Counts the bytes under each key from the headers on disk, and removes unused keys from the identity file.
 *
 * No file is ever created under an old key, so a key without files stays unused. It is reported as not needed only
 * after the deletion of its files is durable, and then also its removal from the identity file.
 */
export class KeySurvey {
  readonly #deps: KeySurveyDependencies;
  /** Undefined before the first survey. */
  #found: { readonly bytes: Readonly<Record<string, number>>; readonly needed: readonly string[] } | undefined;
  #running: Promise<void> | undefined;
  #timer: TimerHandle | undefined;
  #isFailing = false;

  constructor(deps: KeySurveyDependencies) {
    this.#deps = deps;
  }

  /** The current key comes first. */
  usage(): KeyUsage[] {
    const { currentId, keys } = this.#deps.fs.encryption!.keys;
    const { bytes = {}, needed } = this.#found ?? {};
    const ids = new Set([currentId, ...keys.map(({ id }) => id), ...(NO_KEY in bytes ? [NO_KEY] : [])]);
    return Array.from(ids, (keyId) => ({ keyId, bytes: bytes[keyId] ?? 0, isNeeded: needed?.includes(keyId) ?? true }));
  }

  /** Surveys now and then periodically. Call it once nothing else writes the identity file. */
  start(): Promise<void> {
    this.#running = this.#run();
    return this.#running;
  }

  async close(): Promise<void> {
    this.#timer?.cancel();
    await this.#running;
    this.#timer?.cancel();
  }

  async #run(): Promise<void> {
    const { clock, logger } = this.#deps;
    try {
      await this.#survey();
      this.#isFailing = false;
    } catch (err) {
      if (!this.#isFailing) logger.warn({ err }, 'Cannot count the bytes under each encryption key');
      this.#isFailing = true;
    }
    const usage = this.usage();
    const isRotating = usage.slice(1).some(({ isNeeded }) => isNeeded);
    const gib = usage.reduce((sum, { bytes }) => sum + bytes, 0) / 2 ** 30;
    const delayMs = Math.max(isRotating ? INTERVAL_MS.rotating : INTERVAL_MS.settled, gib * INTERVAL_MS_PER_GIB);
    this.#timer = clock.setTimer(delayMs, () => void this.start(), { unref: true });
  }

  async #survey(): Promise<void> {
    const { fs, dir, dataDir, logger } = this.#deps;
    const store = `${dir}/${STORE_DIR}`;
    const listed = (): readonly string[] => dataDir.identity?.encryptionKeyIds ?? [];
    let bytes = await storeBytesByKey(fs, store);
    const isUsed = (id: string): boolean => id === fs.encryption!.keys.currentId || id in bytes;
    const before = listed();
    if (!before.every(isUsed)) {
      bytes = await storeBytesByKey(fs, store, { sync: true });
      await dataDir.keepKeys(before.filter(isUsed));
      for (const keyId of before.filter((id) => !listed().includes(id))) {
        logger.info({ keyId }, 'Rewrote the last file of an old encryption key. `norikv status` covers all nodes');
      }
    }
    this.#found = { bytes, needed: [...listed(), ...Object.keys(bytes), ...(await workerKeyIds(fs, dir))] };
  }
}
