// Where scans find what they read: shared by the node that puts a page together and those that make its parts.
import type { Clock } from 'nori-io';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { Router } from '../service/router.js';
import type { ScanAdmission } from './scan-admission.js';

/** Where scans find what they read. */
export interface PartContext {
  readonly router: Router;
  readonly peers: GroupPeers;
  readonly clock: Clock;
}

/** What a node that puts scans together has besides. */
export interface ScanContext extends PartContext {
  readonly admission: ScanAdmission;
}
