// Fault injection rules for `MemoryFileSystem`.
import type { IoErrorCode } from '../io-error.js';
import type { OperationKind } from './operations.js';

/** Which operations fail, and how. */
export interface FaultRule {
  readonly on: OperationKind | readonly OperationKind[];
  /** A substring or pattern that the path must match. Default: every path. */
  readonly path?: string | RegExp;
  /** How many matching operations pass before the first one fails. Default 0. */
  readonly after?: number;
  /** How many operations fail. `Infinity` fails all until the rule is removed. Default 1. */
  readonly times?: number;
  /** Default `IO_FAILED`. */
  readonly code?: IoErrorCode;
  /** Fails as Windows does while another program has the file open; see `IoError.isBusy`. For calls on paths only. */
  readonly isBusy?: boolean;
  /** Fraction of a failing `write` that is written first, from 0 to 1. Default 0. */
  readonly writtenFraction?: number;
}

/** An active rule. */
export interface Fault {
  /** Number of operations it has failed. */
  readonly hits: number;
  remove(): void;
}

/** The rules of one file system, in creation order. The first match wins. */
export class FaultRules {
  readonly #faults: ActiveFault[] = [];

  add(rule: FaultRule): Fault {
    const fault = new ActiveFault(rule, () => {
      const index = this.#faults.indexOf(fault);
      if (index >= 0) this.#faults.splice(index, 1);
    });
    this.#faults.push(fault);
    return fault;
  }

  /** Returns the rule that fails this operation, if any, and counts the hit. */
  match(kind: OperationKind, path: string): FaultRule | undefined {
    for (const fault of this.#faults) if (fault.matches(kind, path)) return fault.rule;
    return undefined;
  }
}

class ActiveFault implements Fault {
  readonly rule: FaultRule;
  readonly remove: () => void;
  hits = 0;
  #toPass: number;

  constructor(rule: FaultRule, remove: () => void) {
    this.rule = rule;
    this.remove = remove;
    this.#toPass = rule.after ?? 0;
  }

  matches(kind: OperationKind, path: string): boolean {
    const { on, path: pattern, times = 1 } = this.rule;
    if (typeof on === 'string' ? on !== kind : !on.includes(kind)) return false;
    if (typeof pattern === 'string' && !path.includes(pattern)) return false;
    if (typeof pattern === 'object' && path.search(pattern) < 0) return false;
    if (this.#toPass > 0) {
      this.#toPass -= 1;
      return false;
    }
    if (this.hits >= times) return false;
    this.hits += 1;
    return true;
  }
}
