import { shareOfWorker, sizeForLimits } from '../config/memory-budget.js';
import type { NodeConfig } from '../config/node-config.js';
import type { Admission } from '../core/admission/admission.js';
import { type AdmissionLimits, admissionLimits } from '../core/admission/limits.js';
import type { ValueSizes } from '../ports/value-sizes.js';
import type { NodeHost } from './node-host.js';
import type { Subsystem } from './subsystems.js';

export const admissionLimitsOf = (host: NodeHost, { workers, memoryBudgetBytes }: NodeConfig): AdmissionLimits =>
  admissionLimits(host.memory && sizeForLimits(shareOfWorker(host.memory(), workers), memoryBudgetBytes));

export const serveAdmission = (admission: Admission, sizes: ValueSizes): Subsystem => {
  admission.sizes = sizes;
  return {
    sample: () => {
      admission.sample();
      return {};
    },
  };
};
