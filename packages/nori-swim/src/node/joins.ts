import { SwimError, type SwimErrorCode } from '../errors.js';
import type { Address, NodeId } from '../member.js';

/** A failed attempt to contact a seed. */
export interface JoinAttempt {
  /** The seed as passed to `join`. */
  readonly seed: string;
  /** The resolved address, if resolution succeeded. */
  readonly address?: Address;
  readonly error: SwimError;
}

/** Result of `Swim.join`. */
export interface JoinResult {
  /** The first seed that responded. Empty if there was no seed other than this node. */
  readonly contacted: readonly { readonly seed: string; readonly id: NodeId }[];
}

/** A join failed. */
export class SwimJoinError extends SwimError {
  /** Every failed attempt. */
  readonly attempts: readonly JoinAttempt[];

  constructor(code: SwimErrorCode, message: string, attempts: readonly JoinAttempt[]) {
    super(code, message, { cause: new AggregateError(attempts.map(({ error }) => error)) });
    this.attempts = attempts;
  }
}

/** One call of `join`. It contacts several addresses and succeeds on the first response. */
export class Join {
  readonly result: Promise<JoinResult>;
  readonly #attempts: JoinAttempt[] = [];
  readonly #tickets = new Map<number, { readonly seed: string; readonly address: Address }>();
  #areAllSent = false;
  #isOver = false;
  #resolve!: (result: JoinResult) => void;
  #reject!: (error: SwimError) => void;

  constructor() {
    this.result = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    const over = () => {
      this.#isOver = true;
    };
    // This also handles a rejection that happens before the caller awaits the result.
    this.result.then(over, over);
  }

  /** True once the result has settled. */
  get isOver(): boolean {
    return this.#isOver;
  }

  ask(ticket: number, seed: string, address: Address): void {
    this.#tickets.set(ticket, { seed, address });
  }

  /** Records a seed that could not be resolved. */
  unresolved(seed: string, error: SwimError): void {
    this.#attempts.push({ seed, error });
  }

  /** Records that a request has been sent to every seed. */
  asked(): void {
    this.#areAllSent = true;
    this.#settle();
  }

  answered(ticket: number, id: NodeId): void {
    const asked = this.#tickets.get(ticket);
    if (asked !== undefined) this.#resolve({ contacted: [{ seed: asked.seed, id }] });
  }

  /** Records that a seed turned out to be this node. */
  foundItself(ticket: number): void {
    if (this.#tickets.delete(ticket)) this.#settle();
  }

  failed(ticket: number, error: SwimError): void {
    const asked = this.#tickets.get(ticket);
    if (asked === undefined) return;
    this.#tickets.delete(ticket);
    this.#attempts.push({ ...asked, error });
    // An ID conflict is final. No other seed can override it.
    if (error.code === 'SWIM_ID_CONFLICT') this.#reject(new SwimJoinError(error.code, plain(error), this.#attempts));
    else this.#settle();
  }

  abandon(error: SwimError): void {
    this.#reject(error);
  }

  #settle(): void {
    if (!this.#areAllSent || this.#tickets.size > 0) return;
    if (this.#attempts.length === 0) {
      this.#resolve({ contacted: [] });
      return;
    }
    const tried = this.#attempts.map(({ seed, address, error }) => {
      const where = address === undefined || address === seed ? seed : `${seed} (${address})`;
      return `${where}: ${error.message}`;
    });
    const advice = 'Retry when a seed is running and reachable';
    this.#reject(
      new SwimJoinError('SWIM_JOIN_FAILED', `No seed responded. ${tried.join(' ')} ${advice}.`, this.#attempts),
    );
  }
}

/** The message without its code. */
function plain({ code, message }: SwimError): string {
  return message.slice(code.length + 2);
}
