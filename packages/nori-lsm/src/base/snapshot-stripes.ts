/** The stripe of `seq`: the number of `snapshots` (ascending) that are too old to see it. */
export const stripeOf = (snapshots: readonly number[], seq: number): number => {
  if (snapshots.length === 0) return 0;
  let low = 0;
  let high = snapshots.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (snapshots[middle]! < seq) low = middle + 1;
    else high = middle;
  }
  return low;
};
