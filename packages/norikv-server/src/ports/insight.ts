// Temporary re-export.
export type { ClusterWatch, NodeReport } from './monitoring.js';
