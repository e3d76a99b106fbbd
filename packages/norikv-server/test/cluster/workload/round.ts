import { sleep } from 'nori-testkit';
import type { ServerCluster } from '../server-cluster.js';
import type { Part } from './part.js';

/** The share of its quota that a part must reach again after healing. */
const HEALED_SHARE = 1 / 3;

export interface Round {
  readonly cluster: ServerCluster;
  readonly parts: readonly Part[];
  /** Injects faults for at least as long as `isNeeded` holds. */
  readonly nemesis: (isNeeded: () => boolean) => Promise<void>;
  /** The limit for each phase, which even a busy machine must meet. */
  readonly phaseMs: number;
  readonly log: (what: string) => void;
}

/** Returns a function that lists the counts which have not grown by a share of their quota since this call. */
const shortfallFromNow = (parts: readonly Part[], share: number): (() => string[]) => {
  const starts = parts.map(({ progress }) => ({ ...progress }));
  return () =>
    parts.flatMap(({ progress, quota }, at) =>
      Object.keys(quota).filter((name) => progress[name] - starts[at][name] < share * quota[name]),
    );
};

/** Runs the parts under faults until each has reached its quota, then on the healed cluster, and verifies them. */
export const runRound = async ({ cluster, parts, nemesis, phaseMs, log }: Round): Promise<void> => {
  let isOver = false;
  let shortfall = (): string[] => [];
  const phase = async (name: string, ...work: Promise<unknown>[]): Promise<void> => {
    let timer: NodeJS.Timeout;
    const late = new Promise((_, reject) => {
      const fail = () =>
        reject(new Error(`The phase "${name}" took over ${phaseMs} ms. Below quota: [${shortfall()}]`));
      timer = setTimeout(fail, phaseMs);
    });
    await Promise.race([...work, cluster.broken, late]).finally(() => clearTimeout(timer));
    log(`end of the phase "${name}"`);
  };
  const isShort = (): boolean => !isOver && shortfall().length > 0;
  const recover = async (): Promise<void> => {
    await cluster.heal();
    await cluster.resetClocks();
    shortfall = shortfallFromNow(parts, HEALED_SHARE);
    while (isShort()) await sleep(100);
  };
  try {
    await phase('connect', Promise.all(parts.map((part) => part.connect())));
    shortfall = shortfallFromNow(parts, 1);
    const running = Promise.all(parts.map((part) => part.run(() => isOver)));
    await phase('faults', nemesis(isShort), running);
    await phase('recovery', recover(), running);
    isOver = true;
    await phase('last calls', running);
    await phase('verify', Promise.all(parts.map((part) => part.verify())));
  } finally {
    isOver = true;
    for (const part of parts) log(`${part.constructor.name} ${part.summary()}`);
    await Promise.all(parts.map((part) => part.close()));
  }
};
