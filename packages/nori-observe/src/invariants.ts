// Invariant assertions, active only in tests and simulations. Place them where the state is owned:
//
//   globalThis.NORI_CHECKS && mustAscend('applied <= committed', applied, committed);
//
// Builds define NORI_CHECKS as `false`, which removes these statements. This file is not a package entry point.
declare global {
  /** Enables invariant checks. Test it with `&&`, because esbuild leaves the dead branch of an `if` in the output. */
  var NORI_CHECKS: boolean | undefined;
}

/** @param figures values to include in the error */
export function mustHold(what: string, holds: boolean, ...figures: readonly number[]): void {
  if (!holds) throw new Error(`Invariant violated: ${what} (${figures.join(', ')}).`);
}

/** Asserts `first <= second <= third`. */
export function mustAscend(what: string, first: number, second: number, third?: number): void {
  if (first <= second && (third === undefined || second <= third)) return;
  mustHold(what, false, first, second, ...(third === undefined ? [] : [third]));
}
