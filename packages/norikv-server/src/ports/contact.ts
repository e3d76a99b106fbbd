// What a node observes of its contact with peers and leaders (core/cluster/contact-monitor.ts).
import type { GroupConfig } from '../domain/cluster/group-config.js';
import type { MemberId } from '../domain/cluster/hosts.js';

/** `ContactReport` of contact.proto, which explains the fields. */
export interface ContactReport {
  readonly nodeId: MemberId;
  readonly unlinked: string[];
  readonly leaders: { readonly nodeId: MemberId; readonly groups: number[] }[];
  readonly leaderless: number[];
  readonly isDiskStalled: boolean;
}

/** A local replica. Reading it does not wake a quiesced group. */
export interface ObservedReplica {
  readonly groupId: number;
  readonly replicaId: number;
  readonly leaderNode: MemberId | undefined;
  readonly stalenessMs: number;
  readonly config: Pick<GroupConfig, 'voters' | 'votersOutgoing'>;
  readonly applyState: 'running' | 'paused' | 'halted';
}
