import type { Clock } from 'nori-io';
import type { Counter, Meter } from 'nori-observe';
import { LIMITS } from 'norikv-protocol';
import { asNodeError } from '../../domain/node-error.js';
import type { Logger } from '../../ports/logger.js';
import type { Origin } from './caller.js';
import { LineBudget, type LineLimits } from './line-budget.js';
import type { Principal } from './principals.js';

/** The values of the `reason` label. */
export type DenialReason = 'unauthenticated' | 'permission_denied' | 'plaintext';

/** What the log may say about the keys of a prefix delete. */
export interface DeleteExtent {
  readonly prefixBytes: number;
  /** A start or an end narrows the prefix. */
  readonly hasBounds?: true;
}

const DENIALS: LineLimits = { intervalMs: 10_000, sourceMax: 1, totalMax: 10 };
const PREFIX_DELETES: LineLimits = { intervalMs: 60_000, sourceMax: 60, totalMax: 300 };
const NEW_CLIENTS: LineLimits = { intervalMs: 60_000, sourceMax: 120, totalMax: 600 };
/** Beyond this many clients or routine calls, the log forgets all, and so repeats their lines. */
const REMEMBERED_MAX = 10_000;
/** A continuous backup makes these calls every few seconds. */
const ROUTINE_CALLS: ReadonlySet<string> = new Set(['backup start', 'backup hold']);
const ROUTINE_INTERVAL_MS = 600_000;
const LOOPBACK: ReadonlySet<string> = new Set(['127.0.0.1', '::1', '::ffff:127.0.0.1']);

type Fields = Readonly<Record<string, unknown>>;

const actor = (principal: Principal | undefined, { address }: Origin): Fields => ({
  audit: true,
  ...(principal !== undefined && { user: principal.name }),
  ...(principal?.tokenId !== undefined && { tokenId: principal.tokenId }),
  client: address,
});

const sourceOf = (principal: Principal | undefined, { address }: Origin): string => principal?.name ?? address;

/**
 * Logs admin calls, denials, prefix deletes and new clients, with the field `audit`, and counts denials. It never
 * receives a token or a key.
 *
 * Every admin call is logged, except the repetitions of a backup's calls. The other kinds each have a
 * {@link LineBudget} by user, or by address if there is no user.
 */
export class AuditLog {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #enforced: Readonly<Record<DenialReason, Counter>>;
  readonly #permitted: Readonly<Record<DenialReason, Counter>>;
  readonly #denials: LineBudget;
  readonly #prefixDeletes: LineBudget;
  readonly #newClients: LineBudget;
  readonly #clientIds = new Set<string>();
  /** By connection and the text of a routine call's line: when it was logged, and how often it was omitted since. */
  readonly #routine = new WeakMap<Origin, Map<string, { readonly atMs: number; repeats: number }>>();

  constructor(clock: Clock, logger: Logger, meter: Meter) {
    this.#clock = clock;
    this.#logger = logger;
    const budget = (limits: LineLimits, level: 'info' | 'warn', message: string): LineBudget =>
      new LineBudget(clock, limits, (omitted) => logger[level]({ audit: true, omitted }, message));
    this.#denials = budget(DENIALS, 'warn', 'More denials were not logged');
    this.#prefixDeletes = budget(PREFIX_DELETES, 'info', 'More prefix deletes were not logged');
    this.#newClients = budget(NEW_CLIENTS, 'info', 'More writes came from clients that were not logged');
    const help = 'Denied calls and operations. Those that are not enforced were allowed by auth=permissive.';
    const counters = (enforced: string) => {
      const counter = (reason: DenialReason) =>
        meter.counter('norikv_access_denied_total', { reason, enforced }, { help });
      return {
        unauthenticated: counter('unauthenticated'),
        permission_denied: counter('permission_denied'),
        plaintext: counter('plaintext'),
      };
    };
    this.#enforced = counters('true');
    this.#permitted = counters('false');
  }

  /** Allocates nothing unless it logs, because `auth=permissive` may call it for every operation. */
  denied(
    principal: Principal | undefined,
    origin: Origin,
    operation: string,
    reason: DenialReason,
    isEnforced = true,
  ): void {
    (isEnforced ? this.#enforced : this.#permitted)[reason].inc();
    if (!this.#denials.take(sourceOf(principal, origin))) return;
    this.#logger.warn(
      { ...actor(principal, origin), operation, reason },
      isEnforced ? 'Denied a request' : 'Allowed a request that auth=require would deny',
    );
  }

  /** Logs the start of a prefix delete. Its deletes arrive as ordinary ones. */
  prefixDelete(principal: Principal | undefined, origin: Origin, extent: DeleteExtent): void {
    if (!this.#prefixDeletes.take(sourceOf(principal, origin))) return;
    this.#logger.info({ ...actor(principal, origin), operation: 'delete prefix', ...extent }, 'Prefix delete');
  }

  /**
   * Logs who uses a client ID, as the Raft log and the backups have it.
   * @returns false if the budget is used up, so that the client's next write must try again
   */
  client(principal: Principal | undefined, origin: Origin, clientId: string): boolean {
    // Neither line would identify a writer. The node refuses an ID of another length.
    if (principal === undefined && LOOPBACK.has(origin.address)) return true;
    if (clientId.length !== 2 * LIMITS.clientIdBytes || this.#clientIds.has(clientId)) return true;
    if (!this.#newClients.take(sourceOf(principal, origin))) return false;
    if (this.#clientIds.size >= REMEMBERED_MAX) this.#clientIds.clear();
    this.#clientIds.add(clientId);
    this.#logger.info({ ...actor(principal, origin), clientId }, 'New client');
    return true;
  }

  /** Runs an admin call and logs it with its status, which is `OK` or the error code. */
  async adminCall<T>(
    principal: Principal | undefined,
    origin: Origin,
    fields: { readonly operation: string } & Fields,
    call: () => Promise<T>,
  ): Promise<T> {
    let status = 'OK';
    try {
      return await call();
    } catch (error) {
      status = asNodeError(error).code;
      throw error;
    } finally {
      const line = { ...actor(principal, origin), ...fields, status };
      if (ROUTINE_CALLS.has(fields.operation)) this.#logRoutine(origin, line);
      else this.#logger.info(line, 'Admin call');
    }
  }

  /** Another command has another connection, so each backup by hand is logged. */
  #logRoutine(origin: Origin, line: Fields): void {
    if (!this.#routine.has(origin)) this.#routine.set(origin, new Map());
    const logged = this.#routine.get(origin)!;
    const text = JSON.stringify(line);
    const atMs = this.#clock.monotonic();
    const last = logged.get(text);
    if (last !== undefined && atMs - last.atMs < ROUTINE_INTERVAL_MS) {
      last.repeats++;
      return;
    }
    if (logged.size >= REMEMBERED_MAX) logged.clear();
    logged.set(text, { atMs, repeats: 0 });
    this.#logger.info(last?.repeats ? { ...line, repeats: last.repeats } : line, 'Admin call');
  }
}
