import { sleep } from 'nori-testkit';
import type { ServerCluster } from '../server-cluster.js';
import type { Part } from './part.js';

export interface Round {
  readonly cluster: ServerCluster;
  readonly parts: readonly Part[];
  /** By name, in order. After each step, all parts must reach their quotas in the state that it leaves. */
  readonly steps: Readonly<Record<string, () => unknown>>;
  /** The limit for each phase, which even a busy machine must meet. */
  readonly phaseMs: number;
  readonly log: (what: string) => void;
}

/** Returns a function that lists the counts which have not grown by their quota since this call. */
const shortfallFromNow = (parts: readonly Part[]): (() => string[]) => {
  const starts = parts.map(({ progress }) => ({ ...progress }));
  return () =>
    parts.flatMap(({ progress, quota }, at) =>
      Object.keys(quota).filter((name) => progress[name] - starts[at][name] < quota[name]),
    );
};

/** Runs the parts beside the steps, of which the last must leave the cluster healed, and verifies them. */
export const runRound = async ({ cluster, parts, steps, phaseMs, log }: Round): Promise<void> => {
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
  const until = async (holds: () => boolean): Promise<void> => {
    while (!isOver && !holds()) await sleep(100);
  };
  try {
    await phase('connect', Promise.all(parts.map((part) => part.connect())));
    const running = Promise.all(parts.map((part) => part.run(() => isOver)));
    for (const [name, step] of Object.entries(steps)) {
      await phase(name, Promise.resolve(step()), running);
      shortfall = shortfallFromNow(parts);
      await phase(
        `progress after ${name}`,
        until(() => shortfall().length === 0),
        running,
      );
    }
    await phase(
      'long enough',
      until(() => parts.every((part) => part.isEnough?.() ?? true)),
      running,
    );
    isOver = true;
    await phase('last calls', running);
    await phase('verify', Promise.all(parts.map((part) => part.verify())));
  } finally {
    isOver = true;
    for (const part of parts) log(`${part.constructor.name} ${part.summary()}`);
    await Promise.all(parts.map((part) => part.close()));
  }
};
