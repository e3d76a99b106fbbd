// An embedded store on a simulated disk.
import { type Clock, systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import type { NoriClient } from 'norikv-client';
import { type EmbeddedDependencies, EmbeddedNode } from '../../src/embedded/embedded-node.js';
import { connectTo } from '../../src/embedded/open-store.js';
import { silentLogger } from '../../src/ports/logger.js';

export const openInMemory = async (given: Partial<EmbeddedDependencies> = {}): Promise<NoriClient> => {
  const defaults = { fs: new MemoryFileSystem(), clock: systemClock, logger: silentLogger, encryptionKeys: undefined };
  const node = await EmbeddedNode.start('/data', { ...defaults, ...given });
  return connectTo({ node, release: () => node.stop() });
};

/** The system's clock, on which `block` has the effect of synchronous work, without taking the time. */
export const blockableClock = (): Clock & { block(ms: number): void } => {
  let aheadMs = 0;
  const pending = new Set<{ readonly dueMs: number; arm(): void }>();
  const monotonic = (): number => systemClock.monotonic() + aheadMs;
  return {
    now: () => systemClock.now() + aheadMs,
    monotonic,
    nextTurn: systemClock.nextTurn,
    setTimer(delayMs, fn, options) {
      let armed: { cancel(): void } | undefined;
      const cancel = (): void => {
        pending.delete(timer);
        armed?.cancel();
      };
      const fire = (): void => {
        cancel();
        fn();
      };
      const arm = (): void => {
        armed?.cancel();
        armed = systemClock.setTimer(Math.max(0, timer.dueMs - monotonic()), fire, options);
      };
      const timer = { dueMs: monotonic() + delayMs, arm };
      pending.add(timer);
      arm();
      return { cancel };
    },
    block(ms) {
      aheadMs += ms;
      for (const timer of [...pending].sort((a, b) => a.dueMs - b.dueMs)) timer.arm();
    },
  };
};
