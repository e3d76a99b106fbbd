// Temporary re-export.
export type { Problem } from './monitoring.js';
