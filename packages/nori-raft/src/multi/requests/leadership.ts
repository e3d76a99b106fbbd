import type { RaftCore } from '../../core/raft-core.js';
import type { ConfState } from '../../types.js';
import type { NodeId } from '../ports.js';
import type { TermQuery } from '../wire/frame-format.js';

/** The query for one voter, and the node that gets it. */
export interface VoterQuery extends TermQuery {
  readonly node: NodeId;
}

/** What a quorum must confirm for a leader's reads. It is valid for one term and configuration. */
export interface Leadership {
  readonly term: number;
  readonly config: ConfState;
  /** The other voters. */
  readonly voters: readonly VoterQuery[];
  /** How many of them make a quorum with the leader. */
  readonly needed: number;
}

/**
 * The leadership of a core that leads (docs/rules.md, 31). Such a core is a voter, because it steps down on removal.
 * @returns undefined if its reads are left to the core, which handles every case
 */
export function leadershipOf(
  groupId: number,
  core: RaftCore,
  nodes: ReadonlyMap<number, NodeId>,
): Leadership | undefined {
  const { id: from, term, config } = core;
  // A new leader knows the commit index only once it has committed an entry.
  if (core.termAt(core.commitIndex) !== term) return undefined;
  if (config.votersOutgoing.length > 0) return undefined;
  if (config.voters.length === 1) return undefined;
  const voters: VoterQuery[] = [];
  for (const to of config.voters) {
    const node = nodes.get(to);
    if (to !== from && node !== undefined) voters.push({ groupId, from, to, term, node });
  }
  return { term, config, voters, needed: config.voters.length >> 1 };
}
