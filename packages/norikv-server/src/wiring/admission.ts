import { shareOfWorker, sizeForLimits } from '../config/memory-budget.js';
import type { NodeConfig } from '../config/node-config.js';
import type { Admission } from '../core/admission/admission.js';
import { type AdmissionLimits, admissionLimits } from '../core/admission/limits.js';
import type { NodeHost } from './node-host.js';
import type { Subsystem } from './subsystems.js';

export const admissionLimitsOf = (host: NodeHost, { workers, memoryBudgetBytes }: NodeConfig): AdmissionLimits =>
  admissionLimits(host.memory && sizeForLimits(shareOfWorker(host.memory(), workers), memoryBudgetBytes));

export const sampleAdmission = (admission: Admission): Subsystem => ({
  sample: () => {
    admission.sample();
    return {};
  },
});
