// Invariant assertions. Most are active only in tests and simulations. Place them where the state is owned:
//
//   globalThis.NORI_CHECKS && mustAscend('applied <= committed', applied, committed);
//
// Builds define NORI_CHECKS as `false`, which removes these statements. Put longer checks in a function of the module,
// because a method stays in the build. This file is not a package entry point.
//
// The constant-time assertions of votes, commits and apply order have no such guard. A replica that breaks one must
// stop, also in production.
declare global {
  /** Enables invariant checks. Test it with `&&`, because esbuild leaves the dead branch of an `if` in the output. */
  var NORI_CHECKS: boolean | undefined;
  /**
   * The first violation since a simulation or a test cleared this. The code around an assertion may catch its error,
   * for example to stop one Raft group or to fail one call, and the run would then fail later for another reason, or
   * pass.
   */
  var NORI_VIOLATION: Error | undefined;
}

/** @param figures values to include in the error */
export function mustHold(what: string, holds: boolean, ...figures: readonly number[]): void {
  if (holds) return;
  const error = new Error(`Invariant violated: ${what}${figures.length > 0 ? ` (${figures.join(', ')})` : ''}.`);
  globalThis.NORI_VIOLATION ??= error;
  throw error;
}

/** Asserts `first <= second <= third`. */
export function mustAscend(what: string, first: number, second: number, third?: number): void {
  if (first <= second && (third === undefined || second <= third)) return;
  mustHold(what, false, first, second, ...(third === undefined ? [] : [third]));
}
