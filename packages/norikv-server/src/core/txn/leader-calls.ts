import type { GroupId } from '../../domain/cluster/groups.js';
import type { RangeRecord } from '../../domain/kv/command.js';
import type { Decisions, Inquiry, PrepareRequest, PrepareResult, Resolution, TxnCalls } from '../../ports/txn-calls.js';
import type { LeaderLocator } from '../leaders/leader-locator.js';

/** Sends each call to the leader of its group. Retries are left to the caller. */
export class LeaderCalls implements TxnCalls {
  readonly #leaders: LeaderLocator;
  readonly #callsOf: (nodeId: string) => TxnCalls;

  /** @param callsOf the calls of a node, which may be this one */
  constructor(leaders: LeaderLocator, callsOf: (nodeId: string) => TxnCalls) {
    this.#leaders = leaders;
    this.#callsOf = callsOf;
  }

  prepare(request: PrepareRequest): Promise<PrepareResult> {
    return this.#leaders.call(request.group, (nodeId) => this.#callsOf(nodeId).prepare(request));
  }

  resolve(group: GroupId, resolutions: readonly Resolution[]): Promise<void> {
    return this.#leaders.call(group, (nodeId) => this.#callsOf(nodeId).resolve(group, resolutions));
  }

  inquire(home: GroupId, inquiries: readonly Inquiry[]): Promise<Decisions> {
    return this.#leaders.call(home, (nodeId) => this.#callsOf(nodeId).inquire(home, inquiries));
  }

  recordRange(group: GroupId, range: RangeRecord, timeoutMs: number): Promise<void> {
    return this.#leaders.call(group, (nodeId) => this.#callsOf(nodeId).recordRange(group, range, timeoutMs));
  }
}
