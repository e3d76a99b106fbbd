// The findings about the cluster, which follow from the facts of several members.
import { addCount } from '../../../domain/cluster/balance.js';
import { REPLICATION_FACTOR } from '../../../domain/cluster/groups.js';
import {
  canHold,
  countHosts,
  distinctHosts,
  hostOf,
  isMainWorker,
  type MemberId,
} from '../../../domain/cluster/hosts.js';
import { crowdsFiveReplicas } from '../../../domain/cluster/zones.js';
import { NO_KEY } from '../../../ports/encryption.js';
import type { Absence, ReportedModes, Tagged } from '../../../ports/health.js';
import type { ClusterFacts } from './cluster-facts.js';
import { absencesIn, isCatchingUp, type MemberHistory, RESTART_MS } from './member-history.js';
import type { GroupCount, Lack, VoterCounts } from './voter-counts.js';

const FLAPS = 3;
/** Gossip suspects a node within this time of its crash. Until then, its silence says nothing about the network. */
const SUSPECTED_MS = 5000;

type Node = ClusterFacts['nodes'][number];
/** `restarting`: it has begun to start after a clean stop. */
type AwayState = Node['state'] | 'restarting';
type Lag = { peer: MemberId; bytes: number; isPaced: boolean };

export interface Verdicts {
  nodeAway: { peer: MemberId; state: AwayState; replaceAfterMs: number; isSurplus: boolean };
  workerAway: { peer: MemberId; state: AwayState };
  flaps: { peer: MemberId; times: number };
  noQuorum: {
    groups: number;
    shards: number;
    down: readonly string[];
    starting: readonly string[];
    lacksContact: boolean;
  };
  fewCopies: { groups: number; wanted: number; lacksContact: boolean };
  catchingUp: Lag & { isSilent: boolean };
  behind: Lag & { isStuck: boolean };
  receiving: { peer: MemberId; groups: number; of: number; bytes: number };
  zoneAtRisk: {
    zone: string;
    groups: number;
    includesMeta: boolean;
    cause: 'unzoned' | 'fewZones' | 'crowded' | 'placement';
    unzoned: readonly string[];
  };
  modesDiffer: { modes: readonly (ReportedModes & { hosts: readonly string[] })[] };
  encryptionDiffers: { plain: readonly MemberId[] };
  ledElsewhere: { zone: string; groups: number; cause: 'noNode' | 'noReplica' | 'moving' };
}

export type Verdict = Tagged<Verdicts> & {
  /** The members at fault. Default: the `peer`. */
  readonly blamed?: readonly MemberId[];
  /** When the first member saw it. */
  readonly seenMs?: number;
};

export interface Evidence {
  readonly facts: ClusterFacts;
  readonly counts: VoterCounts;
  readonly members: ReadonlyMap<MemberId, MemberHistory>;
}

const lackingIn = (groups: readonly GroupCount[]): MemberId[] => [
  ...new Set(groups.flatMap(({ lacking }) => [...lacking.keys()])),
];

const isContact = ({ facts, members }: Evidence, [id, lack]: [MemberId, Lack]): boolean => {
  const history = members.get(id);
  const mayBeDown = history?.stage === 'silent' && facts.monotonicMs - history.stageMs < SUSPECTED_MS;
  return (lack === 'silent' && !mayBeDown) || lack === 'unlinked';
};

const wantedCopies = ({ nodes, factor }: ClusterFacts): number =>
  Math.min(factor, countHosts(nodes.flatMap(({ nodeId, leaving }) => (leaving ? [] : nodeId))));

export const underReplicated = ({ facts, counts }: Omit<Evidence, 'members'>): GroupCount[] => {
  const wanted = wantedCopies(facts);
  return counts.groups.filter(({ spare, copies }) => spare >= 0 && copies < wanted);
};

function* absences({ facts: { nodes, reports, replaceAfterMs, factor }, members }: Evidence): Generator<Verdict> {
  const stateOf = ({ nodeId, state }: Node): AwayState =>
    state === 'alive' || state === 'left' ? 'left' : members.get(nodeId)!.isRestarting ? 'restarting' : state;
  const witnessed = [...absencesIn(members), ...reports.values().flatMap((each) => each.absences ?? [])];
  const seen = (id: MemberId): Absence[] => witnessed.filter(({ peer }) => peer === id);
  const seenMs = (id: MemberId): number => Math.min(...seen(id).flatMap(({ sinceMs }) => sinceMs ?? []));
  for (const workers of Map.groupBy(nodes, ({ nodeId }) => hostOf(nodeId)).values()) {
    const main = workers.find(({ nodeId }) => isMainWorker(nodeId)) ?? workers[0]!;
    const blamed = workers.map(({ nodeId }) => nodeId);
    const away = workers.filter(({ nodeId }) => members.get(nodeId)!.stage === 'away');
    if (away.length === workers.length) {
      const others = nodes.flatMap(({ nodeId, leaving }) => (leaving || blamed.includes(nodeId) ? [] : nodeId));
      const figures = {
        peer: main.nodeId,
        state: stateOf(main),
        replaceAfterMs,
        isSurplus: canHold(countHosts(others), factor),
      };
      yield { kind: 'nodeAway', ...figures, blamed, seenMs: Math.max(...blamed.map(seenMs)) };
    } else {
      for (const worker of away)
        yield { kind: 'workerAway', peer: worker.nodeId, state: stateOf(worker), seenMs: seenMs(worker.nodeId) };
    }
    const times = Math.min(...blamed.map((id) => Math.max(0, ...seen(id).map(({ failures }) => failures))));
    // A node that has stopped or died has that problem instead.
    const isGone = away.length === workers.length && stateOf(main) !== 'suspect';
    if (times >= FLAPS && !isGone) yield { kind: 'flaps', peer: main.nodeId, times, blamed };
  }
}

function* lags({ facts: { reports, monotonicMs }, members }: Evidence): Generator<Verdict> {
  const all = [...reports.values()];
  for (const [peer, { stage, lagBytes: bytes, isReturning, progressMs }] of members) {
    if (stage === 'away' || stage === 'current') continue;
    const isPaced = all.some(({ behind }) => behind?.some((each) => each.peer === peer && each.isPaced));
    const isStuck = monotonicMs - progressMs >= RESTART_MS;
    const isSilent = stage === 'silent';
    // Catching up does not explain a fault of the network.
    const hasBrokenLink =
      all.some(({ findings }) => findings?.some((each) => each.kind === 'linkBroken' && each.peer === peer)) ||
      reports.get(peer)?.findings?.some((each) => each.kind === 'impaired' && each.reason === 'link');
    if (isReturning && !isStuck && !hasBrokenLink) yield { kind: 'catchingUp', peer, bytes, isPaced, isSilent };
    else if (!isSilent) yield { kind: 'behind', peer, bytes, isPaced, isStuck };
  }
}

function* quorums(evidence: Evidence): Generator<Verdict> {
  const { facts, counts, members } = evidence;
  const lost = counts.groups.filter(({ spare }) => spare < 0);
  if (lost.length > 0) {
    const blamed = lackingIn(lost);
    const down = blamed.filter((id) => members.get(id)?.stage === 'away');
    const starting = blamed.filter((id) => isCatchingUp(members.get(id), facts.monotonicMs));
    const isCutOff = (id: MemberId): boolean =>
      facts.reports.get(id)?.findings?.some(({ kind }) => kind === 'cutOff') === true;
    const isOutOfContact = ([id, lack]: [MemberId, Lack]): boolean =>
      (isContact(evidence, [id, lack]) || isCutOff(id)) && !down.includes(id) && !starting.includes(id);
    const lacksContact = lost.some(({ lacking }) => lacking.entries().some(isOutOfContact));
    const shards = lost.reduce((sum, group) => sum + group.shards, 0);
    yield {
      kind: 'noQuorum',
      groups: lost.length,
      shards,
      down: distinctHosts(down).toSorted(),
      starting: distinctHosts(starting).toSorted(),
      lacksContact,
      blamed,
    };
  }
  const short = underReplicated(evidence);
  if (short.length === 0) return;
  const blamed = lackingIn(short);
  const lacksContact = short.some(({ lacking }) => lacking.entries().some((entry) => isContact(evidence, entry)));
  yield { kind: 'fewCopies', groups: short.length, wanted: wantedCopies(facts), lacksContact, blamed };
  const snapshots = [...facts.reports.values()].flatMap((each) => each.snapshots ?? []);
  for (const { nodeId: peer, leaving } of facts.nodes) {
    const isLearner = ({ lacking }: GroupCount): boolean => lacking.get(peer) === 'learner';
    // A node that is leaving has lost its vote, and receives nothing.
    if (leaving || !short.some(isLearner)) continue;
    const own = counts.groups.filter(({ replicas }) => replicas.includes(peer));
    const bytes = snapshots.reduce((sum, each) => sum + (each.peer === peer ? each.bytes : 0), 0);
    yield { kind: 'receiving', peer, groups: own.filter(isLearner).length, of: own.length, bytes };
  }
}

const zonesOf = ({ nodes }: ClusterFacts): Map<MemberId, string> =>
  new Map(nodes.map(({ nodeId, zone = '' }) => [nodeId, zone]));

/** The nodes without a zone count as one. */
export function* zoneRisks({ facts, counts }: Omit<Evidence, 'members'>): Generator<Verdict> {
  if (!facts.nodes.some(({ zone }) => zone)) return;
  const zones = zonesOf(facts);
  const staying = facts.nodes.flatMap(({ nodeId, leaving }) => (isMainWorker(nodeId) && !leaving ? nodeId : []));
  const used = staying.map((id) => zones.get(id)!);
  const unzoned = staying.filter((id) => zones.get(id) === '');
  const isCrowded = facts.factor > REPLICATION_FACTOR && crowdsFiveReplicas(used);
  const cause =
    unzoned.length > 0 ? 'unzoned' : new Set(used).size < 3 ? 'fewZones' : isCrowded ? 'crowded' : 'placement';
  for (const zone of [...new Set(zones.values())].sort()) {
    const loss = counts.lossOf((id) => zones.get(id) === zone);
    const groups = loss.groups.filter(({ spare }) => spare >= 0);
    const includesMeta = loss.includesMeta && counts.meta.spare >= 0;
    if (groups.length === 0 && !includesMeta) continue;
    const blamed = cause === 'placement' ? lackingIn(includesMeta ? [...groups, counts.meta] : groups) : [];
    yield { kind: 'zoneAtRisk', zone, groups: groups.length, includesMeta, cause, unzoned, blamed };
  }
}

/** The number of groups that each zone leads. */
export const leadersByZone = ({ facts, counts }: Omit<Evidence, 'members'>): Map<string, number> => {
  const zones = zonesOf(facts);
  const led = new Map<string, number>();
  for (const { leader, spare } of counts.groups) if (leader && spare >= 0) addCount(led, zones.get(leader)!, 1);
  return led;
};

/** About the groups that are led outside the first leader zone. */
export const ledElsewhere = ({ facts, counts }: Omit<Evidence, 'members'>): (Verdict & { kind: 'ledElsewhere' })[] => {
  const [zone] = facts.leaderZones;
  const zones = zonesOf(facts);
  const groups = counts.groups.filter(({ leader, spare }) => leader && spare >= 0 && zones.get(leader) !== zone);
  if (zone === undefined || groups.length === 0) return [];
  const inZone = facts.nodes.flatMap(({ nodeId, leaving }) => (zones.get(nodeId) === zone && !leaving ? nodeId : []));
  const lacksReplica = groups.some(({ replicas }) => !replicas.some((id) => inZone.includes(id)));
  const cause = inZone.length === 0 ? 'noNode' : lacksReplica ? 'noReplica' : 'moving';
  const blamed = cause === 'moving' ? lackingIn(groups).filter((id) => inZone.includes(id)) : [];
  return [{ kind: 'ledElsewhere', zone, groups: groups.length, cause, blamed }];
};

/** Any node can serve any key, so the weakest settings apply to all data. */
function* settings({ facts: { reports } }: Evidence): Generator<Verdict> {
  const ids = [...reports.keys()].sort();
  const modesOf = (id: MemberId): ReportedModes => reports.get(id)!.security ?? { tls: 'off', auth: 'off' };
  const byModes = Map.groupBy(ids, (id) => JSON.stringify(modesOf(id)));
  const modes = Array.from(byModes.values(), (same) => ({ ...modesOf(same[0]!), hosts: distinctHosts(same) }));
  if (modes.length > 1) yield { kind: 'modesDiffer', modes };
  const plain = ids.filter((id) => (reports.get(id)!.encryption?.currentKeyId ?? NO_KEY) === NO_KEY);
  if (plain.length > 0 && plain.length < ids.length) yield { kind: 'encryptionDiffers', plain };
}

export const verdictsOn = (evidence: Evidence): Verdict[] =>
  [absences, lags, quorums, zoneRisks, ledElsewhere, settings].flatMap((judge) => [...judge(evidence)]);
