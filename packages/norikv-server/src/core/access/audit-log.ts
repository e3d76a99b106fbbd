import type { Clock } from 'nori-io';
import type { Counter, Meter } from 'nori-observe';
import { asNodeError } from '../../domain/node-error.js';
import type { Logger } from '../../ports/logger.js';
import type { Account } from './accounts.js';
import type { Origin } from './caller.js';

/** The values of the `reason` label. */
export type DenialReason = 'unauthenticated' | 'permission_denied' | 'plaintext';

const INTERVAL_MS = 10_000;
const DENIALS_PER_INTERVAL_MAX = 10;

type Fields = Readonly<Record<string, unknown>>;

const actor = (account: Account | undefined, { address }: Origin): Fields => ({
  audit: true,
  ...(account !== undefined && { user: account.name }),
  ...(account?.tokenId !== undefined && { tokenId: account.tokenId }),
  client: address,
});

/**
 * Logs admin calls and denials, with the field `audit`, and counts denials. It never receives a token or a key.
 *
 * Every admin call is logged. Of the denials in an interval, only the first of each user is, or of each address if
 * there is no user. One busy client can therefore neither flood the log nor hide the others.
 */
export class AuditLog {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #enforced: Readonly<Record<DenialReason, Counter>>;
  readonly #permitted: Readonly<Record<DenialReason, Counter>>;
  /** The users and addresses whose denial was logged in this interval. */
  readonly #logged = new Set<string>();
  #omitted = 0;

  constructor(clock: Clock, logger: Logger, meter: Meter) {
    this.#clock = clock;
    this.#logger = logger;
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
    account: Account | undefined,
    origin: Origin,
    operation: string,
    reason: DenialReason,
    isEnforced = true,
  ): void {
    (isEnforced ? this.#enforced : this.#permitted)[reason].inc();
    const source = account?.name ?? origin.address;
    if (this.#logged.size === DENIALS_PER_INTERVAL_MAX || this.#logged.has(source)) {
      this.#omitted++;
      return;
    }
    if (this.#logged.size === 0) this.#startInterval();
    this.#logged.add(source);
    this.#logger.warn(
      { ...actor(account, origin), operation, reason },
      isEnforced ? 'Denied a request' : 'Allowed a request that auth=require would deny',
    );
  }

  /** Runs an admin call and logs it with its status, which is `OK` or the error code. */
  async adminCall<T>(
    account: Account | undefined,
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
      this.#logger.info({ ...actor(account, origin), ...fields, status }, 'Admin call');
    }
  }

  #startInterval(): void {
    const end = () => {
      if (this.#omitted > 0) this.#logger.warn({ audit: true, omitted: this.#omitted }, 'More denials were not logged');
      this.#logged.clear();
      this.#omitted = 0;
    };
    this.#clock.setTimer(INTERVAL_MS, end, { unref: true });
  }
}
