// Temporary re-export.
export { readHealthCounters as measuresOf } from './monitoring-input.js';
