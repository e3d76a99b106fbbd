import type { Admission } from '../core/admission/admission.js';
import type { ValueSizes } from '../ports/value-sizes.js';
import type { Subsystem } from './subsystems.js';

export const serveAdmission = (admission: Admission, sizes: ValueSizes): Subsystem => {
  admission.sizes = sizes;
  return {
    sample: () => {
      admission.sample();
      return {};
    },
  };
};
