// Operations for lists that are usually empty or hold one item. Each group has a dozen such lists, and sharing one
// empty array keeps them in the CPU cache. With 1,024 groups, plain arrays cost about a tenth more CPU per proposal.
// Sharing settings, configurations or peer maps between groups has no measurable effect.
//
// Change these lists only through the functions here. Declaring their fields `readonly T[]` enforces that.

// Created with an object, so that V8 gives it the same elements kind as the lists it stands in for.
const NOTHING: never[] = [{} as never];
NOTHING.length = 0;

/** The shared empty list. */
export function none(): readonly never[] {
  return NOTHING;
}

/** Returns `list` with `item` appended. May modify `list`. */
export function withLast<T>(list: readonly T[], item: T): readonly T[] {
  // The first push to an empty array allocates 17 slots; a literal allocates one.
  if (list.length === 0) return [item];
  (list as T[]).push(item);
  return list;
}

/** Returns `list` without its first item. May modify `list`. */
export function withoutFirst<T>(list: readonly T[]): readonly T[] {
  if (list.length <= 1) return NOTHING;
  (list as T[]).shift();
  return list;
}
