import type { Clock } from 'nori-io';
import { type GroupId, groupIndexOf } from '../../domain/cluster/groups.js';
import { NO_VALUE } from '../../domain/kv/read.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { SnapshotMember, SnapshotMembers, SnapshotView } from '../../ports/snapshot-calls.js';
import type { StoredValue } from '../../ports/stored-value.js';
import type { Router } from '../requests/router.js';
import { sleep } from '../time/waiting.js';
import { RENEW_MS } from './displacement.js';

const CALL_MS_MAX = 4_000;
/** A pinner that cannot be reached is tried for so long, which covers a reconnection. */
const RETRY_FOR_MS = 1_000;
const RETRY_MS = 100;
/** A call may take this share of the time until the deadline, so that the caller still gets an error with the cause. */
export const DEADLINE_SHARE = 0.9;

export interface PinnerCallsDependencies {
  readonly members: SnapshotMembers;
  readonly isMember: (memberId: string) => boolean;
  readonly router: Router;
  readonly clock: Clock;
}

export const pinnerOf = ({ pinners, pinnerOfGroup }: SnapshotView, group: GroupId): string =>
  pinners[pinnerOfGroup[groupIndexOf(group)]!]!;

/** The items by the pinners of their groups. */
export const byPinner = <T>(
  view: SnapshotView,
  items: Iterable<T>,
  groupOf: (item: T) => GroupId,
): Map<string, T[]> => {
  const grouped = new Map<string, T[]>();
  for (const item of items) {
    const pinner = pinnerOf(view, groupOf(item));
    if (!grouped.has(pinner)) grouped.set(pinner, []);
    grouped.get(pinner)!.push(item);
  }
  return grouped;
};

/** Calls the pinners of a snapshot, for the member that serves a read. */
export class PinnerCalls {
  readonly #deps: PinnerCallsDependencies;
  /** The handles that were renewed on all pinners since `#renewedSinceMs`. */
  readonly #renewed = new Set<string>();
  #renewedSinceMs = Number.NEGATIVE_INFINITY;

  constructor(deps: PinnerCallsDependencies) {
    this.#deps = deps;
  }

  /** @throws NodeError the pinner's; `UNAVAILABLE` if it does not respond, `COMPACTED` if it has left the cluster */
  async call<T>(
    pinner: string,
    deadlineMs: number,
    ask: (member: SnapshotMember, timeoutMs: number) => Promise<T>,
  ): Promise<T> {
    const { members, isMember, clock } = this.#deps;
    const startMs = clock.monotonic();
    const untilMs = startMs + Math.min(CALL_MS_MAX, DEADLINE_SHARE * (deadlineMs - startMs));
    if (!isMember(pinner)) {
      const message =
        'The snapshot has ended: a node that held it has left the cluster. Open a new snapshot and read again.';
      throw new NodeError('COMPACTED', message);
    }
    for (;;) {
      const timeoutMs = Math.max(1, Math.ceil(untilMs - clock.monotonic()));
      try {
        return await ask(members(pinner, timeoutMs), timeoutMs);
      } catch (cause) {
        if (asNodeError(cause).code !== 'UNAVAILABLE') throw cause;
        if (clock.monotonic() + RETRY_MS >= Math.min(untilMs, startMs + RETRY_FOR_MS)) {
          const message =
            `Node ${pinner} holds a part of the snapshot and does not respond. ` +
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
    const { cut, handle } = view;
    const found = new Array<StoredValue | undefined>(keys.length).fill(undefined);
    const wanted = byPinner(view, keys.keys(), (at) => this.#deps.router.groupOf(keys[at]!));
    this.renewOthers(view, wanted);
    const calls = Array.from(wanted, async ([pinner, positions]) => {
      const request = { cut, handle, keys: positions.map((at) => keys[at]!) };
      const { values } = await this.call(pinner, deadlineMs, (member) => member.get(request));
      for (const [at, value] of values.entries()) found[positions[at]!] = value;
    });
    await Promise.all(calls);
    return found;
  }

  /** Like {@link PinnerCalls.get}, for keys whose values are dropped and so may have any size. @throws NodeError */
  async getVersions(view: SnapshotView, keys: readonly Uint8Array[], deadlineMs: number): Promise<StoredValue[]> {
    const found = new Array<StoredValue>(keys.length);
    for (let missing = [...keys.keys()]; missing.length > 0; missing = missing.filter((at) => !found[at])) {
      const some = missing.map((at) => keys[at]!);
      for (const [at, stored] of (await this.get(view, some, deadlineMs)).entries())
        if (stored !== undefined) found[missing[at]!] = { ...stored, value: NO_VALUE };
    }
    return found;
  }

  /** @throws NodeError unless the pinners still have the snapshot */
  async renew({ cut, handle }: SnapshotView, pinners: readonly string[], deadlineMs: number): Promise<void> {
    await Promise.all(
      pinners.map((id) => this.call(id, deadlineMs, (member) => member.get({ cut, handle, keys: [] }))),
    );
  }

  /** Now and then renews the snapshot, in the background, on the pinners that a read does not need. */
  renewOthers(view: SnapshotView, needed: ReadonlyMap<string, unknown>): void {
    if (needed.size === view.pinners.length) return;
    const nowMs = this.#deps.clock.monotonic();
    if (nowMs - this.#renewedSinceMs >= RENEW_MS) {
      this.#renewed.clear();
      this.#renewedSinceMs = nowMs;
    }
    const name = `${view.handle.id} ${view.handle.user} ${view.handle.priority}`;
    if (this.#renewed.has(name)) return;
    this.#renewed.add(name);
    this.renew(
      view,
      view.pinners.filter((id) => !needed.has(id)),
      Number.POSITIVE_INFINITY,
    ).catch(() => {});
  }

  /** Does not wait: a pinner that misses the call ends the snapshot once it has been idle. */
  close({ cut, handle, pinners }: SnapshotView, message: string): void {
    for (const id of pinners)
      this.call(id, Number.POSITIVE_INFINITY, (member) => member.close({ cut, handle, message })).catch(() => {});
  }
}
