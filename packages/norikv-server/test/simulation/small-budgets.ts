// Lets a profile replace the limits of admission in the simulator's bundle, so that a few megabytes fill the budgets.
import type { Patch } from '../../../nori-raft/test/mutants/build.js';
import { patch } from './mutant.js';

export const SMALL_BUDGET_PATCHES: readonly Patch[] = [
  patch('wiring/admission', ' admissionLimits(', ' globalThis.NORI_ADMISSION_LIMITS ?? admissionLimits('),
  // admission-oracle.ts measures the stream's buffers.
  patch('adapters/net/client-links', 'this.#stream = stream;', 'this.#stream = this.stream = stream;'),
];
