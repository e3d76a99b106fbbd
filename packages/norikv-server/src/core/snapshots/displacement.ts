// Chooses the snapshot that makes room for a new one.
import { PRIORITY } from '../../ports/snapshot-calls.js';

/** How often reads renew a snapshot on the pinners whose keys they do not need. */
export const RENEW_MS = 2_000;
/** For so long after its read, an implicit snapshot that has served only a first page is not displaced. */
export const FIRST_PAGE_GRACE_MS = 500;
/** The same for a scan that is running. A pinner may hear of its reads only through renewals. */
export const RUNNING_GRACE_MS = RENEW_MS + 1_000;
/** The same before the first read. */
export const UNREAD_GRACE_MS = 5_000;
const PRIORITY_COUNT = PRIORITY.renewal + 1;

export const graceMsOf = (priority: number): number =>
  priority === PRIORITY.firstPage ? FIRST_PAGE_GRACE_MS : RUNNING_GRACE_MS;

interface Handle {
  readonly user: string;
  readonly priority: number;
  /** Infinity: it cannot be displaced. */
  readonly protectedUntilMs: number;
}

interface Cut {
  readonly handles: ReadonlyMap<string, Handle>;
}

interface Candidate<Held extends Cut> {
  readonly cut: Held;
  readonly id: string;
  readonly handle: Handle;
}

/**
 * Returns the longest idle handle of the lowest priority, even if the caller must wait for it. So a flood of abandoned
 * first pages displaces only other first pages, however slow a running scan is.
 *
 * A priority with less than an equal share of the handles is spared, if another one has an idle handle. Scans that were
 * abandoned on a later page could otherwise leave no room for first pages.
 *
 * @param user whose handles to consider. Undefined: everyone's
 */
export const nextToDisplace = <Held extends Cut>(
  cuts: Iterable<Held>,
  user: string | undefined,
  atMs: number,
): Candidate<Held> | undefined => {
  const counts = new Array<number>(PRIORITY_COUNT).fill(0);
  const idlest = new Array<Candidate<Held> | undefined>(PRIORITY_COUNT);
  let total = 0;
  for (const cut of cuts) {
    for (const [id, handle] of cut.handles) {
      const { priority, protectedUntilMs } = handle;
      if ((user ?? handle.user) !== handle.user || protectedUntilMs === Number.POSITIVE_INFINITY) continue;
      total++;
      counts[priority]!++;
      if (protectedUntilMs < (idlest[priority]?.handle.protectedUntilMs ?? Number.POSITIVE_INFINITY))
        idlest[priority] = { cut, id, handle };
    }
  }
  const share = counts.findIndex((count) => count * PRIORITY_COUNT >= total);
  const chosen = idlest[share];
  // The wait for a first page is short. Any other is not worth a refusal.
  if (chosen === undefined || share === PRIORITY.firstPage || chosen.handle.protectedUntilMs <= atMs) return chosen;
  const candidates = idlest.filter((each) => each !== undefined);
  return (
    candidates.find(({ handle }) => handle.protectedUntilMs <= atMs) ??
    candidates.reduce((a, b) => (a.handle.protectedUntilMs <= b.handle.protectedUntilMs ? a : b))
  );
};
