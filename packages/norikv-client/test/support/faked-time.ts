// Replaces `nori-observe/time` in tests that fake or spy on the global timers:
// vi.mock('nori-observe/time', () => import('./support/faked-time.js')).
export const setTimeout = (run: () => void, ms: number) => globalThis.setTimeout(run, ms);
export const clearTimeout = (timer: NodeJS.Timeout | undefined) => globalThis.clearTimeout(timer);
export const setImmediate = (run: () => void) => globalThis.setImmediate(run);
export const nextTick = (run: () => void) => process.nextTick(run);
export const now = () => Date.now();
export const monotonic = () => performance.now();
