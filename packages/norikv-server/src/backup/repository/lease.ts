import type { Clock, TimerHandle } from 'nori-io';
import { shown } from '../../config/text.js';
import { sleep } from '../../core/time/waiting.js';
import { toHex } from '../../domain/codec/hex.js';
import { BackupError } from '../backup-error.js';
import type { ObjectStore } from '../stores/object-store.js';
import { LOCKS, SMALL_FILE } from './layout.js';
import { asCount, asFields, asText, parseJson } from './sealed-json.js';

const RENEW_MS = 10_000;
/** The holder relies on a renewal for this long. */
const TRUST_MS = 15_000;
/** A contender watches an expired lease for this long, on its own clock. It exceeds {@link TRUST_MS}. */
const WATCH_MS = 25_000;
const WATCH_STEP_MS = 2500;
/** A lease that was renewed more recently is not even watched. */
const EXPIRY_MS = 60_000;
const ATTEMPTS_MAX = 4;
const LOCK_NAME = /^locks\/([0-9a-f]{32})\.(json|held)$/;

/** The process that takes the lock. */
export interface LeaseHolder {
  readonly host: string;
  readonly pid: number;
  /** Tells apart the boots and containers of one host name. Process IDs are comparable only within one scope. */
  readonly pidScope?: string;
  /** Whether a process of this host and scope may still be using the repository. */
  isAlive(pid: number): boolean;
}

export interface LeaseOptions {
  readonly clock: Clock;
  readonly randomBytes: (count: number) => Uint8Array;
  readonly holder: LeaseHolder;
  /** Receives one-line messages for the operator. */
  readonly onNotice?: (message: string) => void;
  /** Ends the wait for an expired lock. */
  readonly signal?: AbortSignal;
}

interface LeaseRecord extends Required<Omit<LeaseHolder, 'isAlive'>> {
  readonly renewedMs: number;
}

/**
 * The writer's lock. It needs no conditional writes, only reads and listings that see completed writes.
 *
 * A holder has two objects: a record, which it rewrites to renew the lease, and a token, which it writes once.
 *
 * - To acquire, a command writes both, and then lists the locks. It has the lock if there is no other.
 * - To renew, the holder rewrites its record, and then checks that its token exists.
 * - To take over, a contender deletes the token, and then checks that the record is unchanged.
 *
 * Each side writes before it reads, so a renewal and a takeover cannot both succeed. A contender takes over if the
 * holder's process is dead, or if the record has not changed for longer than the holder trusts a renewal. Each measures
 * that on its own clock, so skew between hosts can delay a takeover, but cannot cause one.
 */
export class Lease {
  readonly #store: ObjectStore;
  readonly #options: LeaseOptions;
  readonly #id: string;
  #renewals = 0;
  /** When the last successful renewal began. */
  #renewed = { wallMs: 0, monotonicMs: Number.NEGATIVE_INFINITY };
  /** The latest renewal. They run one at a time. */
  #renewal: Promise<void> = Promise.resolve();
  #timer: TimerHandle | undefined;
  #isHeld = true;

  private constructor(store: ObjectStore, options: LeaseOptions) {
    this.#store = store;
    this.#options = options;
    this.#id = toHex(options.randomBytes(16));
  }

  /** @throws BackupError `REPOSITORY_LOCKED`, naming the holder */
  static async acquire(store: ObjectStore, options: LeaseOptions): Promise<Lease> {
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
      for (const id of await lockIds(store)) await takeOver(store, id, options);
      const lease = new Lease(store, options);
      if (await lease.#claim()) return lease;
      // Two commands started together, and both may have withdrawn.
      await sleep(options.clock, 4 * options.randomBytes(1)[0]!);
    }
    throw locked(store, undefined);
  }

  /** Throws if a renewal has found the lock taken over. */
  assertHeld(): void {
    if (this.#isHeld) return;
    throw new BackupError(
      'REPOSITORY_LOCKED',
      `This command lost its lock on ${this.#store.location}, probably because it was suspended or cut off. ` +
        'It stopped, and completed backups are unaffected. Run it again.',
    );
  }

  /** Resolves when no other command can take the lock for the next 10 s. Call it before each commit or deletion. */
  async ensure(): Promise<void> {
    if (!this.#isTrusted()) await this.#renewal;
    for (let attempt = 1; !this.#isTrusted(); attempt++) {
      if (attempt > ATTEMPTS_MAX) {
        const message = `${this.#store.location} responds too slowly to keep its lock. No backup was damaged.`;
        throw new BackupError('DESTINATION_UNAVAILABLE', message);
      }
      await this.#renew();
    }
    this.assertHeld();
  }

  /** Like {@link ensure}, but always asks the store, which also detects a lock that an operator has deleted. */
  async confirm(): Promise<void> {
    await this.#renew();
    await this.ensure();
  }

  /** Stops renewing, and fails all later checks. The lock stays until {@link release}. */
  stop(): void {
    this.#isHeld = false;
    this.#timer?.cancel();
  }

  /** Never fails: a lock that stays behind expires. */
  async release(): Promise<void> {
    this.stop();
    await this.#renewal;
    try {
      await this.#store.delete(tokenName(this.#id));
      await this.#store.delete(recordName(this.#id));
    } catch {}
  }

  async #claim(): Promise<boolean> {
    let isAlone = false;
    try {
      await this.#putRecord();
      await this.#store.put(tokenName(this.#id), new Uint8Array(0));
      isAlone = (await lockIds(this.#store)).every((id) => id === this.#id);
    } finally {
      if (isAlone) this.#schedule();
      else await this.release();
    }
    return isAlone;
  }

  #schedule(): void {
    const next = (): void => {
      if (this.#isHeld) this.#schedule();
    };
    // The next commit or deletion reports a failure that persists.
    this.#timer = this.#options.clock.setTimer(RENEW_MS, () => void this.#renew().then(next, next), { unref: true });
  }

  /** The monotonic clock stops while the machine sleeps, and the wall clock can be set back. */
  #isTrusted(): boolean {
    const { clock } = this.#options;
    const { wallMs, monotonicMs } = this.#renewed;
    return clock.monotonic() - monotonicMs < TRUST_MS && Math.abs(clock.now() - wallMs) < TRUST_MS;
  }

  #renew(): Promise<void> {
    const renewal = this.#renewal.then(async () => {
      this.assertHeld();
      const { clock } = this.#options;
      const began = { wallMs: clock.now(), monotonicMs: clock.monotonic() };
      await this.#putRecord();
      if ((await this.#store.get(tokenName(this.#id))) === undefined) {
        this.#isHeld = false;
        await this.#store.delete(recordName(this.#id));
      }
      this.assertHeld();
      this.#renewed = began;
    });
    this.#renewal = renewal.catch(() => undefined);
    return renewal;
  }

  #putRecord(): Promise<void> {
    const { host, pid, pidScope = '' } = this.#options.holder;
    const record = { host, pid, pidScope, renewedMs: this.#options.clock.now(), renewals: this.#renewals++ };
    return this.#store.put(recordName(this.#id), Buffer.from(`${JSON.stringify(record)}\n`));
  }
}

const recordName = (id: string): string => `${LOCKS}${id}.json`;

const tokenName = (id: string): string => `${LOCKS}${id}.held`;

const lockIds = async (store: ObjectStore): Promise<string[]> => {
  const ids = new Set<string>();
  for await (const { name } of store.list(LOCKS)) {
    const id = LOCK_NAME.exec(name)?.[1];
    if (id !== undefined) ids.add(id);
  }
  return [...ids];
};

/** Removes the lock of another command. @throws BackupError `REPOSITORY_LOCKED` if that command may be running */
const takeOver = async (store: ObjectStore, id: string, options: LeaseOptions): Promise<void> => {
  const { clock, holder, onNotice, signal } = options;
  const bytes = await store.get(recordName(id), SMALL_FILE);
  const record = bytes && decodeRecord(bytes);
  const assertNotRenewed = async (): Promise<void> => {
    const now = await store.get(recordName(id), SMALL_FILE);
    if (now !== undefined && (bytes === undefined || Buffer.compare(now, bytes) !== 0)) throw locked(store, record);
  };
  const isLocal = record?.host === holder.host && record.pidScope === (holder.pidScope ?? '');
  if (bytes !== undefined && !(isLocal && !holder.isAlive(record.pid))) {
    if (record !== undefined && Math.abs(clock.now() - record.renewedMs) < EXPIRY_MS) throw locked(store, record);
    onNotice?.(
      `The lock of ${nameOf(record)} has expired. Taking it over unless it is renewed in ${WATCH_MS / 1000} s.`,
    );
    for (let waitedMs = 0; waitedMs < WATCH_MS; waitedMs += WATCH_STEP_MS) {
      await sleep(clock, WATCH_STEP_MS);
      signal?.throwIfAborted();
      await assertNotRenewed();
    }
  }
  await store.delete(tokenName(id));
  await assertNotRenewed();
  await store.delete(recordName(id));
};

/** Undefined if it is damaged. */
const decodeRecord = (bytes: Uint8Array): LeaseRecord | undefined => {
  try {
    const { host, pid, pidScope, renewedMs } = asFields(parseJson(bytes));
    return {
      host: asText(host, /^/),
      pid: asCount(pid),
      pidScope: asText(pidScope, /^/),
      renewedMs: asCount(renewedMs),
    };
  } catch {
    return undefined;
  }
};

const nameOf = (record: LeaseRecord | undefined): string =>
  record === undefined ? 'another command' : `process ${record.pid} on host ${shown(record.host)}`;

const locked = (store: ObjectStore, record: LeaseRecord | undefined): BackupError =>
  new BackupError(
    'REPOSITORY_LOCKED',
    `${store.location} is locked by ${nameOf(record)}. Nothing was changed. ` +
      'Wait for that command to end, or stop it; `norikv backup --follow` holds the lock as long as it runs. ' +
      `If the command was killed, its lock expires within ${EXPIRY_MS / 1000} s.`,
  );
