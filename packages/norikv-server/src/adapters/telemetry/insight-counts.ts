// Temporary re-export.
export { type ProcessSample as ProcessLook, readTotals as countsOf } from './monitoring-input.js';
