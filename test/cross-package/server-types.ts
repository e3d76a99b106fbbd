// Assertions that the server's types keep members (workers) and hosts (machines) apart. This file is never run:
// tsconfig.json includes it, so `npm run check` fails if one of the mistakes below starts to compile.
import type { NodeConfig } from 'norikv-server';
import type { VoterCounts } from '../../packages/norikv-server/src/core/health/state/voter-counts.js';
import { majorityTime } from '../../packages/norikv-server/src/core/time/clock-vote.js';
import { META_GROUP } from '../../packages/norikv-server/src/domain/cluster/groups.js';
import {
  asHostId,
  canHold,
  countHosts,
  distinctHosts,
  hostOf,
  mainWorkerOf,
  memberIdOf,
} from '../../packages/norikv-server/src/domain/cluster/hosts.js';
import type { MetaState } from '../../packages/norikv-server/src/domain/cluster/meta-state.js';
import { metaVoters } from '../../packages/norikv-server/src/domain/cluster/meta-voters.js';
import type { GroupPeers } from '../../packages/norikv-server/src/ports/group-peers.js';

declare const peers: GroupPeers;
declare const state: MetaState;
const members = peers.membersOf(META_GROUP);
const member = peers.nodeId;
const host = hostOf(member);

// Each mistake follows its correct form, so that a changed signature cannot be what the compiler rejects.
metaVoters(countHosts(members));
// @ts-expect-error Workers are counted as machines.
metaVoters(members.length);

canHold(state.stayingHosts(), 3);
// @ts-expect-error Workers are counted as machines.
canHold(state.nodes.size, 3);

majorityTime(0, [], countHosts(members), 500);
// @ts-expect-error Each worker would have a vote on the time.
majorityTime(0, [], members.length, 500);

declare const counts: VoterCounts;
counts.lossOfStop(host);
// @ts-expect-error A host stops with all its workers.
counts.lossOfStop(member);

memberIdOf(asHostId('n1'), 1);
// @ts-expect-error A member cannot be declared a host.
memberIdOf(asHostId(member), 1);

void peers.forward(mainWorkerOf(host), new Uint8Array(), 1);
// @ts-expect-error A peer call goes to a member.
void peers.forward(host, new Uint8Array(), 1);

state.nodes.get(member);
// @ts-expect-error The meta state lists members.
state.nodes.get(host);

distinctHosts(members).includes(host);
// @ts-expect-error This would miss the replicas of all but the main worker.
members.includes(host);

void (hostOf(member) === host);
// @ts-expect-error This would hold only for the main worker.
void (member === host);

// Public types take plain strings.
'n1' satisfies NodeConfig['nodeId'];
