// One group of a real store, to which a test appends entries with any time and format, as any leader might.
import type { Rng } from 'nori-testkit';
import { expect } from 'vitest';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { ByteWriter } from '../../../src/domain/codec/byte-writer.js';
import { type Command, type EntryFormat, encodeCommands } from '../../../src/domain/kv/command.js';
import type { WriteOperation } from '../../../src/domain/kv/operation.js';
import type { TxnWrite } from '../../../src/domain/kv/txn.js';
import type { LogPosition } from '../../../src/ports/backup.js';
import type { EntryChanges } from '../../../src/ports/change-history.js';
import type { GroupSnapshot } from '../../../src/ports/replicated-log.js';
import { type Fixture, type FixtureOptions, HeldClock, openFixture, text, utf8 } from '../fixture.js';

export const GROUP = asGroupId(7);

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

export const putOf = (key: string, value: string, more: Partial<WriteOperation> = {}): WriteOperation => ({
  ...{ kind: 'put', key: utf8(key), value: utf8(value), ttlMs: 0, ifAbsent: false, ifVersion: undefined, tag: 0 },
  ...more,
});

export const deleteOf = (key: string): WriteOperation => putOf(key, '', { kind: 'delete' });

export const batchOf = (...operations: WriteOperation[]): Command => ({ identity: undefined, operations });

export const txnOf = (...writes: TxnWrite[]): Command => ({
  ...batchOf(),
  txn: { checks: [], reads: [], writes },
});

export const incrementOf = (key: string, by = 1n, max?: bigint, ttlMs = 0): TxnWrite => ({
  ...{ kind: 'increment', key: utf8(key), by, min: undefined, max, ttlMs },
});

/** Changes as short texts, such as `put a=1`. */
export const summaryOf = (entries: readonly EntryChanges[] | undefined): string[] | undefined =>
  entries?.flatMap(({ changes }) =>
    changes.map(({ kind, key, value }) => `${kind} ${text(key)}${kind === 'put' ? `=${text(value)}` : ''}`),
  );

export class RecordedGroup {
  readonly fixture: Fixture;
  readonly clock: HeldClock;
  readonly #options: FixtureOptions;

  private constructor(fixture: Fixture, clock: HeldClock, options: FixtureOptions) {
    this.fixture = fixture;
    this.clock = clock;
    this.#options = options;
  }

  static async open(options: FixtureOptions = {}): Promise<RecordedGroup> {
    const clock = new HeldClock();
    const all = { historyBytes: 2 ** 20, ...options, clock };
    const group = new RecordedGroup(await openFixture(all), clock, all);
    await group.complete(group.fixture.store.reads.barrier(GROUP));
    return group;
  }

  get history() {
    return this.fixture.store.history;
  }

  get effects() {
    return this.fixture.store.storage.effects;
  }

  get applied(): LogPosition {
    return this.history.applied(GROUP)!;
  }

  /** Closes this store without a flush, and opens another one on `fs`. */
  async reopen(fs = this.fixture.fs): Promise<RecordedGroup> {
    await this.close();
    return RecordedGroup.open({ ...this.#options, fs });
  }

  async close(): Promise<void> {
    await this.complete(this.fixture.store.close({ flush: false }));
  }

  /** Advances the time in small steps until the condition holds. */
  async until(condition: () => boolean, stepMs = 1): Promise<void> {
    for (let steps = 0; !condition(); steps++) {
      if (steps === 20_000) expect.fail(`still false: ${condition}`);
      await turn();
      this.clock.advance(stepMs);
    }
  }

  async complete<T>(work: Promise<T>, stepMs = 1): Promise<T> {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    work.then(settle, settle);
    await this.until(() => isSettled, stepMs);
    return work;
  }

  pass(durationMs: number): Promise<void> {
    const endMs = this.clock.monotonic() + durationMs;
    return this.until(() => this.clock.monotonic() >= endMs, 1000);
  }

  /** Appends an entry without waiting until it is applied. */
  propose(commands: readonly Command[], format: EntryFormat = 3, timeMs = this.clock.now()): void {
    const to = new ByteWriter(256);
    to.varint(timeMs);
    encodeCommands(commands, to, format);
    this.fixture.log.propose([{ group: GROUP, data: to.view(), context: [] }]);
  }

  async append(...entry: Parameters<RecordedGroup['propose']>): Promise<LogPosition> {
    const { index } = this.applied;
    this.propose(...entry);
    await this.until(() => this.applied.index > index);
    return this.applied;
  }

  /** All entries after a position, in reads of random sizes if `rng` is given. */
  async readAll(start: LogPosition, rng?: Rng): Promise<EntryChanges[] | undefined> {
    const all: EntryChanges[] = [];
    for (;;) {
      const entries = await this.history.read(GROUP, all.at(-1) ?? start, rng?.pick([1, 500, 10_000]) ?? 2 ** 20);
      if (entries === undefined) return undefined;
      if (entries.length === 0) return all;
      all.push(...entries);
    }
  }

  snapshot(): GroupSnapshot {
    const { term, index, config } = this.fixture.store.position(GROUP)!;
    return this.fixture.store.snapshots.take(GROUP, { term, index, config: config! });
  }

  /** Replaces the state and keeps the log, as a repair does. */
  async repair(snapshot: GroupSnapshot): Promise<void> {
    const { store, rebuild } = this.fixture;
    const paused = await this.complete(rebuild.pause(GROUP));
    const staged = await this.complete(store.snapshots.stage(GROUP, snapshot.read(0)));
    snapshot.release();
    expect(await this.complete(paused!.replace(snapshot, staged))).toBe(true);
  }
}
