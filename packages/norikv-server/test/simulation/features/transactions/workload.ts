// Declares a workload that the run's `Transactions` carries out.
import type { CallerKind } from '../../clients/caller.js';
import type { Workload } from '../feature.js';

export const workloadOf = (name: string, ...callers: readonly CallerKind[]): Record<string, Workload> => ({
  [name]: {
    callers,
    writes: name !== 'follow',
    step: (sim, caller, rng) => sim.transactions!.work(name, caller, rng),
  },
});
