// One color per node. The palette is distinguishable with red-green color blindness, on light and dark backgrounds.
const COLORS = ['#3b82f6', '#e8850c', '#14a38b', '#c2508f', '#8b6be8', '#a3862a', '#0ea5c6', '#7c8594'];

/** @param position the node's index in the report; negative for no node */
export const colorOf = (position: number): string => (position < 0 ? 'var(--bad)' : COLORS[position % COLORS.length]!);
