const PAGE_LENGTH = 1000;

/** Cuts a list of any length into pieces that can be formatted at once. */
export function* inPages<T>(items: Iterable<T>): Generator<T[], void> {
  const page: T[] = [];
  for (const item of items) if (page.push(item) === PAGE_LENGTH) yield page.splice(0);
  if (page.length > 0) yield page;
}
