import { mustHold } from 'nori-observe/invariants';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { AttemptId, Vote } from '../../domain/txn/step.js';
import type { CommitRecord } from '../../domain/txn/txn-table.js';
import type { Resolution, TxnCalls } from '../../ports/txn-calls.js';
import type { LeaderLocator } from '../leaders/leader-locator.js';
import type { TxnStore } from '../store/store.js';

const RETRY_AFTER_MS = 200;

export interface ResolverDependencies {
  readonly store: TxnStore;
  readonly leaders: LeaderLocator;
  readonly participants: Pick<TxnCalls, 'resolve'>;
}

/** The resolutions for one group that share a call. */
interface Batch {
  readonly resolutions: Resolution[];
  readonly applied: Promise<void>;
}

/**
 * Tells the participants how attempts have ended, for the homes that this node leads.
 *
 * Invariant: a commit record is forgotten only after each of its participants has applied its resolve. A participant
 * that finds no record aborts.
 */
export class Resolver {
  readonly #deps: ResolverDependencies;
  readonly #batches = new Map<GroupId, Batch>();
  readonly #states = new WeakMap<CommitRecord, 'resolving' | 'resolved' | 'forgetting'>();

  constructor(deps: ResolverDependencies) {
    this.#deps = deps;
  }

  /** Sends one abort. If it is lost, the participant's inquiry has the same effect. */
  abort(group: GroupId, attempt: AttemptId): void {
    this.#send(group, { attempt, index: 0, commits: false }).catch(() => {});
  }

  /**
   * Aborts one prepare of an attempt that continues. It names the prepare's index, so a delayed copy cannot abort the
   * part that the attempt prepares in that group later. @throws NodeError
   */
  release(attempt: AttemptId, { group, index }: Vote): Promise<void> {
    globalThis.NORI_CHECKS && mustHold('a release names its prepare', index > 0, group);
    return this.#send(group, { attempt, index, commits: false });
  }

  async commit(record: CommitRecord): Promise<void> {
    const { attempt, prepares, decisionIndex } = record;
    if (this.#states.has(record)) return;
    this.#states.set(record, 'resolving');
    const { leaders } = this.#deps;
    const { revision } = leaders;
    try {
      await Promise.all(
        prepares.map(({ group, index }) => this.#send(group, { attempt, index, commits: true, decisionIndex })),
      );
      this.#states.set(record, 'resolved');
    } catch {
      const groups = prepares.map(({ group }) => group);
      await leaders.awaitChange(groups, revision, RETRY_AFTER_MS);
      this.#states.delete(record);
    }
  }

  /**
   * Forgets the resolved records of a home, and takes up those of failed calls and of earlier leaders. To be called
   * periodically.
   */
  run(home: GroupId): void {
    const { store } = this.#deps;
    const resolved: CommitRecord[] = [];
    for (const record of store.tableOf(home)!.records.values()) {
      if (this.#states.get(record) === 'resolved') resolved.push(record);
      else void this.commit(record);
    }
    if (resolved.length === 0) return;
    for (const record of resolved) this.#states.set(record, 'forgetting');
    const settled = (): void => {
      for (const record of resolved) this.#states.set(record, 'resolved');
    };
    const step = { kind: 'forget', attempts: resolved.map(({ attempt }) => attempt) } as const;
    store.writes.propose(home, { kind: 'forget', step }, settled);
  }

  #send(group: GroupId, resolution: Resolution): Promise<void> {
    let batch = this.#batches.get(group);
    if (batch === undefined) {
      const resolutions: Resolution[] = [];
      const applied = Promise.resolve().then(() => {
        this.#batches.delete(group);
        return this.#deps.participants.resolve(group, resolutions);
      });
      batch = { resolutions, applied };
      this.#batches.set(group, batch);
    }
    batch.resolutions.push(resolution);
    return batch.applied;
  }
}
