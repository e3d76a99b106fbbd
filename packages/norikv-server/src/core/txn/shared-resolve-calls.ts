import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { GroupResolutions, MemberTxnCalls, Resolution, TxnCalls } from '../../ports/txn-calls.js';
import { within } from '../time/waiting.js';

/** How long a group without a quorum can delay the confirmations of the others. Their keys do not wait for it. */
const CONFIRM_MS_MAX = 500;

interface Pending extends GroupResolutions {
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/** Serves {@link MemberTxnCalls.resolveGroups}. It responds at the first failure, which the caller must act on. */
export const resolveGroups = async (
  calls: Pick<TxnCalls, 'resolve'>,
  clock: Clock,
  all: readonly GroupResolutions[],
): Promise<boolean[]> => {
  const applied = all.map(() => false);
  const resolves = all.map(async ({ group, resolutions }, at) => {
    await calls.resolve(group, resolutions);
    applied[at] = true;
  });
  await within(
    clock,
    CONFIRM_MS_MAX,
    Promise.all(resolves).catch(() => {}),
  );
  return applied;
};

/**
 * The calls of another member. Resolves that arise together share one call, whatever their groups. None waits for a
 * timer, because only the callee knows whether a request needs its keys. A group that the shared call does not confirm
 * gets a call of its own, which returns that group's error.
 */
export class SharedResolveCalls implements TxnCalls {
  readonly prepare: TxnCalls['prepare'];
  readonly inquire: TxnCalls['inquire'];
  readonly recordRange: TxnCalls['recordRange'];
  readonly #member: MemberTxnCalls;
  readonly #pending: Pending[] = [];

  constructor(member: MemberTxnCalls) {
    this.#member = member;
    this.prepare = (request) => member.prepare(request);
    this.inquire = (home, inquiries) => member.inquire(home, inquiries);
    this.recordRange = (...args) => member.recordRange(...args);
  }

  resolve(group: GroupId, resolutions: readonly Resolution[]): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#pending.push({ group, resolutions, resolve, reject }) > 1) return;
      void Promise.resolve().then(() => this.#send(this.#pending.splice(0)));
    });
  }

  async #send(all: readonly Pending[]): Promise<void> {
    let applied: readonly boolean[] = [];
    try {
      if (all.length > 1) applied = await this.#member.resolveGroups(all);
    } catch (error) {
      for (const { reject } of all) reject(error);
      return;
    }
    for (const [at, { group, resolutions, resolve, reject }] of all.entries()) {
      if (applied[at]) resolve();
      else this.#member.resolve(group, resolutions).then(resolve, reject);
    }
  }
}
