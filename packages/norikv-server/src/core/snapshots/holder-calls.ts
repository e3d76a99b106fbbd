import type { Clock } from 'nori-io';
import { type GroupId, groupIndexOf } from '../../domain/cluster/groups.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { SnapshotMember, SnapshotMembers, SnapshotView } from '../../ports/snapshot-calls.js';
import type { StoredValue } from '../../ports/stored-value.js';
import type { Router } from '../requests/router.js';
import { sleep } from '../time/waiting.js';
import { RENEW_MS } from './held-cuts.js';

const CALL_MS_MAX = 4_000;
/** A holder that cannot be reached is tried for so long, which covers a reconnection. */
const RETRY_FOR_MS = 1_000;
const RETRY_MS = 100;
/** Of the time until a deadline. The rest lets the caller receive an error that names the cause. */
export const DEADLINE_SHARE = 0.9;

export interface HolderCallsDependencies {
  readonly members: SnapshotMembers;
  readonly isMember: (memberId: string) => boolean;
  readonly router: Router;
  readonly clock: Clock;
}

export const holderOf = ({ holders, holderOfGroup }: SnapshotView, group: GroupId): string =>
  holders[holderOfGroup[groupIndexOf(group)]!]!;

/** The items by the holders of their groups. */
export const byHolder = <T>(
  view: SnapshotView,
  items: Iterable<T>,
  groupOf: (item: T) => GroupId,
): Map<string, T[]> => {
  const grouped = new Map<string, T[]>();
  for (const item of items) {
    const holder = holderOf(view, groupOf(item));
    if (!grouped.has(holder)) grouped.set(holder, []);
    grouped.get(holder)!.push(item);
  }
  return grouped;
};

/** Calls the holders of a snapshot, for the member that serves a read. */
export class HolderCalls {
  readonly #deps: HolderCallsDependencies;
  /** The tickets that were renewed on all holders since `#renewedSinceMs`. */
  readonly #renewed = new Set<string>();
  #renewedSinceMs = Number.NEGATIVE_INFINITY;

  constructor(deps: HolderCallsDependencies) {
    this.#deps = deps;
  }

  /** @throws NodeError the holder's; `UNAVAILABLE` if it does not respond, `COMPACTED` if it has left the cluster */
  async call<T>(
    holder: string,
    deadlineMs: number,
    ask: (member: SnapshotMember, timeoutMs: number) => Promise<T>,
  ): Promise<T> {
    const { members, isMember, clock } = this.#deps;
    const startMs = clock.monotonic();
    const untilMs = startMs + Math.min(CALL_MS_MAX, DEADLINE_SHARE * (deadlineMs - startMs));
    if (!isMember(holder)) {
      const message =
        'The snapshot has ended: a node that held it has left the cluster. Open a new snapshot and read again.';
      throw new NodeError('COMPACTED', message);
    }
    for (;;) {
      const timeoutMs = Math.max(1, Math.ceil(untilMs - clock.monotonic()));
      try {
        return await ask(members(holder, timeoutMs), timeoutMs);
      } catch (cause) {
        if (asNodeError(cause).code !== 'UNAVAILABLE') throw cause;
        if (clock.monotonic() + RETRY_MS >= Math.min(untilMs, startMs + RETRY_FOR_MS)) {
          const message =
            `Node ${holder} holds a part of the snapshot and does not respond. ` +
            'If it has stopped, the snapshot is lost: open a new snapshot and read again.';
          throw new NodeError('UNAVAILABLE', message, { cause, retryAfterMs: RETRY_MS });
        }
      }
      await sleep(clock, RETRY_MS);
    }
  }

  /**
   * The values of keys, with index 0 for an absent one. Some are undefined if the others exceed the limit of a read.
   * @throws NodeError
   */
  async get(view: SnapshotView, keys: readonly Uint8Array[], deadlineMs: number): Promise<(StoredValue | undefined)[]> {
    const { cut, ticket } = view;
    const found = new Array<StoredValue | undefined>(keys.length).fill(undefined);
    const wanted = byHolder(view, keys.keys(), (at) => this.#deps.router.groupOf(keys[at]!));
    this.renewOthers(view, wanted);
    const calls = Array.from(wanted, async ([holder, positions]) => {
      const request = { cut, ticket, keys: positions.map((at) => keys[at]!) };
      const { values } = await this.call(holder, deadlineMs, (member) => member.get(request));
      for (const [at, value] of values.entries()) found[positions[at]!] = value;
    });
    await Promise.all(calls);
    return found;
  }

  /** @throws NodeError unless the holders still have the snapshot */
  async renew({ cut, ticket }: SnapshotView, holders: readonly string[], deadlineMs: number): Promise<void> {
    await Promise.all(
      holders.map((id) => this.call(id, deadlineMs, (member) => member.get({ cut, ticket, keys: [] }))),
    );
  }

  /** Now and then renews the snapshot, in the background, on the holders that a read does not need. */
  renewOthers(view: SnapshotView, needed: ReadonlyMap<string, unknown>): void {
    if (needed.size === view.holders.length) return;
    const nowMs = this.#deps.clock.monotonic();
    if (nowMs - this.#renewedSinceMs >= RENEW_MS) {
      this.#renewed.clear();
      this.#renewedSinceMs = nowMs;
    }
    const name = `${view.ticket.id} ${view.ticket.user}`;
    if (this.#renewed.has(name)) return;
    this.#renewed.add(name);
    this.renew(
      view,
      view.holders.filter((id) => !needed.has(id)),
      Number.POSITIVE_INFINITY,
    ).catch(() => {});
  }

  /** Does not wait: a holder that misses the call ends the snapshot as an abandoned one. */
  close({ cut, ticket, holders }: SnapshotView, message: string): void {
    for (const id of holders)
      this.call(id, Number.POSITIVE_INFINITY, (member) => member.close({ cut, ticket, message })).catch(() => {});
  }
}
