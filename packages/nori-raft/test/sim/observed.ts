// What the invariants inspect: a machine with a replica of a group, and that replica while it runs. Both simulations
// implement these interfaces.
import type { RaftCore } from '../../src/index.js';
import type { LogImage } from './log-image.js';

export interface ObservedReplica {
  /** Undefined while the process starts. */
  readonly core: RaftCore | undefined;
  /** Everything that the core's Readys have emitted. */
  readonly log: Pick<LogImage, 'hardState' | 'baseIndex' | 'lastIndex' | 'term' | 'entries'>;
  readonly appliedIndex: number;
  /** Whether the replica would serve a lease read now. */
  readonly hasLease: boolean;
  readonly storage: { readonly image: Pick<LogImage, 'baseIndex' | 'snapshotIndex'> };
  readonly map: { readonly hash: number };
}

export interface ObservedNode {
  /** The replica ID. */
  readonly id: number;
  /** Changes with every start. */
  readonly epoch: number;
  /** The durable contents of the log. */
  readonly durable: LogImage;
  readonly driver: ObservedReplica | undefined;
}
