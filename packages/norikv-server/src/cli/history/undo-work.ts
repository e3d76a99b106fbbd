import { randomInt } from 'node:crypto';
import type { Archive } from '../../backup/history/archive.js';
import type { History } from '../../backup/history/history.js';
import { SET_ID_LIMIT } from '../../backup/history/undo-mark.js';
import type { HistoryQuery } from '../../backup/history/write-recorder.js';
import type { UndoJournal } from '../../backup/repository/undo-journal.js';
import { UndoRun } from '../../backup/undo/apply.js';
import type { ForcedSets, UndoPlan } from '../../backup/undo/plan.js';
import { Remainder } from '../../backup/undo/remainder.js';
import { Selection, type UndoChoices } from '../../backup/undo/selection.js';
import { type Step, writeCount } from '../../backup/undo/step.js';
import { type PlanHeader, storePlan } from '../../backup/undo/stored-plan.js';
import { type Connection, LiveCluster } from './live-cluster.js';

export interface UndoSetting extends Connection {
  readonly journal: UndoJournal;
  readonly archive: Archive;
  readonly prefix: Uint8Array;
  /** Set if the cluster cannot restore a key's expiry. */
  readonly expiryRefusal?: Error | undefined;
  readHistory(query: Omit<HistoryQuery, 'period'>, archive: Archive): Promise<History>;
}

/**
 * One run of an undo, without its dialogue (docs/rules.md, 26).
 *
 * A run may be killed at any point, and the next may be on another machine. So:
 *
 *  1. Read the history up to the present ({@link open}).
 *  2. Make a new plan from it ({@link select}), or find what remains of the stored one ({@link resume}).
 *  3. Store a new plan, and apply it ({@link apply}). End it only if no set of transactions is undone in part.
 */
export class UndoWork {
  readonly cluster: LiveCluster;
  readonly history: History;
  plan!: UndoPlan;
  run: UndoRun | undefined;
  /** Whether the journal has an unfinished plan. */
  isStored = false;
  readonly #setting: UndoSetting;
  #header!: PlanHeader;
  #remainder: Remainder | undefined;
  #isBack = false;

  private constructor(setting: UndoSetting, cluster: LiveCluster, history: History) {
    this.#setting = setting;
    this.cluster = cluster;
    this.history = history;
  }

  static async open(setting: UndoSetting): Promise<UndoWork> {
    const cluster = await LiveCluster.attach(setting.archive, setting.prefix, setting);
    const history = await cluster.following(() =>
      setting.readHistory({ prefix: setting.prefix, isKey: false, hasValues: true }, cluster.archive),
    );
    for await (const changes of cluster.watch()) {
      setting.scratch.environment.signal?.throwIfAborted();
      for (const change of changes) history.addLater(change);
    }
    return new UndoWork(setting, cluster, history);
  }

  /** @param options are stored with the plan, to recognize a repeat */
  async select(choices: UndoChoices, options: unknown): Promise<Selection> {
    const { scratch } = this.#setting;
    const selection = await this.cluster.following(() => Selection.of(this.history, scratch, choices));
    this.#header = {
      options,
      startedMs: scratch.environment.clock.now(),
      hasExactExpiries: true,
      txnCount: this.history.txnCount,
      firstSetId: randomInt(SET_ID_LIMIT),
      torn: [...selection.plan.torn.keys(), ...selection.plan.forced.keys()],
    };
    this.#adopt(selection.plan);
    return selection;
  }

  async resume(header: PlanHeader, isBack: boolean, forces: ForcedSets): Promise<void> {
    this.isStored = true;
    this.#header = header;
    this.#isBack = isBack;
    const { journal, scratch } = this.#setting;
    this.#remainder = await this.cluster.following(() =>
      Remainder.of({ journal, header }, this.history, scratch, { isBack, forces }),
    );
    this.#adopt(this.#remainder.plan);
  }

  /** Whether a new plan could never end, because it must leave a set that is undone in part. */
  get isRefused(): boolean {
    const { torn, sets } = this.plan;
    return !this.isStored && torn.keys().some((txn) => sets.reasonToLeave(txn));
  }

  /**
   * @param onLeft receives the keys that are left against the plan
   * @throws BackupError, or an error of the cluster
   */
  async apply(onLeft: (steps: readonly Step[]) => Promise<void>): Promise<void> {
    const { cluster, plan } = this;
    const { journal, scratch } = this.#setting;
    const isNew = !this.isStored;
    if (isNew && writeCount(plan.counts) === 0) return;
    if (isNew) await storePlan(journal, this.#header, plan);
    const run = new UndoRun({
      plan,
      header: this.#header,
      journal,
      isBack: this.#isBack,
      target: cluster,
      scratch,
      onLeft,
    });
    this.run = run;
    try {
      await run.run();
    } catch (error) {
      this.isStored ||= run.hasBegun;
      // A user without the grant must not keep others from undoing.
      const isDenied = (error as { readonly code?: unknown }).code === 'PERMISSION_DENIED';
      if (isNew && isDenied && writeCount(run.counts) === 0) await this.#end();
      throw error;
    }
    this.isStored = true;
    if (plan.torn.size > 0) return;
    await this.#end();
    for (const [txn, key] of this.#remainder?.tornBefore ?? []) plan.torn.set(txn, key);
  }

  #adopt(plan: UndoPlan): void {
    this.plan = plan;
    if (plan.restoresExpiry && this.#setting.expiryRefusal !== undefined) throw this.#setting.expiryRefusal;
    const refusal = this.cluster.followDeletes();
    if (refusal !== undefined && plan.absentFromMs <= this.#setting.scratch.environment.clock.now()) throw refusal;
  }

  async #end(): Promise<void> {
    const { journal, scratch } = this.#setting;
    await journal.end(this.plan.forced.size > 0 ? scratch.environment.clock.now() : undefined);
    this.isStored = false;
  }
}
