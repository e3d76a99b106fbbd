// The English of health: for each kind of finding, what is wrong and what to do. Nothing reads these texts again.
import { automaticSplitMembers } from '../../../domain/cluster/default-groups.js';
import { countGroups, describeGroups, REPLICATION_FACTOR } from '../../../domain/cluster/groups.js';
import {
  distinctHosts,
  hostOf,
  isMainWorker,
  MEMBERS_MAX,
  type MemberId,
  workerNumberOf,
} from '../../../domain/cluster/hosts.js';
import { asClause, asSentence } from '../../../domain/punctuation.js';
import { inMib } from '../../../domain/snapshot-room.js';
import type { SplitPlan } from '../../../ports/health.js';
import { INIT_ADVICE, MOUNT_ADVICE } from '../../cluster/init-requests.js';
import { BELOW_BASE_LEVEL } from '../../meta/base-level.js';
import { describeSkew } from '../../time/clock-reporter.js';
import { RESTART_MS } from '../state/member-history.js';
import type { Finding, Findings, Kind } from '../state/problem-kinds.js';

/** The member that has the finding, inside a sentence and at its start. */
interface Subject {
  readonly id: MemberId;
  readonly node: string;
  readonly Node: string;
}

type Text = readonly [message: string, advice: string];

const NAMES_MAX = 4;
const ASK = 'Ask norikv status --safe-to-stop before you stop another node.';
const CONTACT =
  'Some replicas are on running nodes, but out of contact. Check the peer ports, the firewall and the disks.';
const SPLIT_COST =
  'It needs disk space for a second copy, pauses requests for some seconds, makes transactions over several keys ' +
  'up to ten times as costly, and cannot be undone.';
const KEEP = 'To keep one group, run norikv split --cancel.';
export const RAISE_FILE_LIMIT =
  'Raise the hard limit of open files to 65536 (ulimit -n, LimitNOFILE= or docker run --ulimit nofile=).';

const capitalized = (text: string): string => text[0]!.toUpperCase() + text.slice(1);
const nameOf = (id: MemberId): string =>
  isMainWorker(id) ? `node ${id}` : `worker ${workerNumberOf(id)} of node ${hostOf(id)}`;
export const NameOf = (id: MemberId): string => capitalized(nameOf(id));
export const namesOf = (ids: readonly string[]): string =>
  `${ids.length === 1 ? 'node' : 'nodes'} ${ids.slice(0, NAMES_MAX).join(', ')}` +
  (ids.length > NAMES_MAX ? ` and ${ids.length - NAMES_MAX} more` : '');
const count = (number: number, one: string, many = `${one}s`): string => `${number} ${number === 1 ? one : many}`;
const percent = (share: number): string => `${Math.round(100 * share)} %`;
const size = (bytes: number): string =>
  bytes >= 2 ** 30 ? `${(bytes / 2 ** 30).toFixed(1)} GiB` : `${Math.ceil(bytes / 2 ** 20)} MiB`;
const mib = (bytes: number): string => `${Math.round(bytes / 2 ** 20)} MiB`;
const age = (ms: number): string =>
  ms % 3_600_000 === 0 ? `${ms / 3_600_000} h` : ms % 60_000 === 0 ? `${ms / 60_000} min` : `${ms / 1000} s`;
/** Joins the sentences that apply. */
const join = (...sentences: readonly (string | false | undefined)[]): string => sentences.filter(Boolean).join(' ');
const portsOf = (setting: string, hasWorkers: boolean): string =>
  `the port of ${setting}${hasWorkers ? ' and the worker-ports' : ''}`;
const portOf = (name: string, number: number): string => `${name} port${number === 0 ? '' : ` ${number}`}`;
const corrupt = ([first, ...others]: readonly string[]): string | undefined =>
  first && `Corrupt: ${first}${others.length === 0 ? '' : ` and ${others.length} more`}.`;
const repairAdvice = (waitsFor: string | undefined): string =>
  join(waitsFor ? `The repair is waiting: ${waitsFor}.` : 'The node is rebuilding it from other replicas.', ASK);
const throttled = (isPaced: boolean): string | false => isPaced && 'Writes are throttled so that it can catch up.';
const snapshotAdvice = ({ node }: Subject): string =>
  `On ${node}, raise snapshot-mb-per-s or free disk space: its log may use a quarter of the free space.`;
const REWRITES =
  'It rewrites them in the background while the disk has room for a copy of a log segment or table, and `norikv status` ' +
  'shows the rest. If that stops shrinking, look for a full disk, a damaged replica or a stray file in the data directory.';
const splitStart = ({ startsInMin, factor }: SplitPlan): string =>
  startsInMin === undefined
    ? `once ${automaticSplitMembers(factor)} members have been healthy for an hour`
    : `in ${startsInMin} min at the earliest`;
const splitRoom = (bytes: number, { node }: Subject): string | false =>
  bytes > 0 && `The copy needs ${inMib(bytes)} on ${node}.`;
const splitAdvice = (purpose: string, bytes: number, subject: Subject): string =>
  join(`${purpose}, run norikv split.`, SPLIT_COST, splitRoom(bytes, subject), KEEP);
const splitCommand = (needsForce: boolean): string => `norikv split${needsForce ? ' --force' : ''}`;

const TEXTS: { readonly [Each in Kind]: (figures: Findings[Each], subject: Subject) => Text } = {
  noQuorum: ({ groups, shards, down, starting, lacksContact }) => [
    join(
      `${count(groups, 'Raft group has', 'Raft groups have')} no majority of ${down.length > 0 ? 'live replicas' : 'replicas in contact'}.`,
      `The keys of ${count(shards, 'shard')} cannot be read or written.`,
      down.length > 0 && `${capitalized(namesOf(down))} ${down.length === 1 ? 'is' : 'are'} down.`,
    ),
    join(
      down.length > 0 && 'Start the nodes that are down. Only if their disks are lost, see norikv recover --help.',
      starting.length > 0 && `Wait until ${namesOf(starting)} ${starting.length === 1 ? 'has' : 'have'} started.`,
      (lacksContact || down.length + starting.length === 0) && CONTACT,
    ),
  ],
  nodeAway: ({ peer, state, isSurplus }) => [
    `Node ${hostOf(peer)} ${state === 'left' || state === 'restarting' ? 'was stopped and has not rejoined' : 'is unreachable'}.`,
    state === 'left'
      ? `Restart the node, or ${isSurplus ? 'decommission' : 'replace'} it if it is not to return. ${ASK}`
      : 'Restart the node, and check its host if that fails. If its disk is lost, start it with an empty data directory' +
        `${isSurplus ? ', or decommission it' : ''}. ${ASK}`,
  ],
  workerAway: ({ peer }) => [
    `Worker ${workerNumberOf(peer)} of node ${hostOf(peer)} is unreachable.`,
    `Check the log of node ${hostOf(peer)}, and that the firewall admits its worker-ports over TCP and UDP. ${ASK}`,
  ],
  flaps: ({ peer, times }) => [
    `Node ${hostOf(peer)} is flapping: it became unreachable ${times} times in ten minutes.`,
    'Check its log, and whether its host or network is overloaded. If all other nodes are healthy, they can serve all ' +
      'keys while you stop it and find the cause.',
  ],
  fewCopies: ({ groups, wanted, lacksContact }) => [
    `${count(groups, 'Raft group is', 'Raft groups are')} under-replicated, with fewer than ${wanted} current replicas.`,
    join(
      lacksContact ? CONTACT : 'Check the problems, the disks and the network of the nodes that are new or not ready.',
      ASK,
    ),
  ],
  catchingUp: ({ peer, bytes, isPaced, isSilent }) => [
    join(
      `${NameOf(peer)} is ${isSilent ? 'rejoining' : 'catching up'}${bytes > 0 ? `, with ${size(bytes)} left` : ''}.`,
      throttled(isPaced),
    ),
    '',
  ],
  behind: ({ peer, bytes, isPaced, isStuck }) => [
    join(
      `${NameOf(peer)} is ${bytes > 0 ? `${size(bytes)} ` : ''}behind its leaders${isStuck ? `, and has not gained on them for ${age(RESTART_MS)}` : ''}.`,
      throttled(isPaced),
    ),
    isStuck
      ? `Node ${hostOf(peer)} cannot keep up. Check its disk, its CPU, and the speed and MTU of its network, or replace it.`
      : ASK,
  ],
  receiving: ({ peer, groups, of, bytes }) => [
    join(
      `${NameOf(peer)} is receiving the data of ${count(groups, 'Raft group')}, in which it is not yet a voter.`,
      of > 1 && `${percent(1 - groups / of)} of its replicas are complete.`,
      bytes > 0 && `The running transfers have ${size(bytes)} left.`,
    ),
    '',
  ],
  zoneAtRisk: ({ zone, groups, includesMeta, cause, unzoned }) => [
    `Losing ${zone === '' ? 'the nodes without a zone' : `zone ${zone}`} would leave ` +
      `${[groups > 0 && countGroups(groups), includesMeta && 'the meta group'].filter(Boolean).join(' and ')} without a quorum.`,
    {
      unzoned: `Restart ${unzoned.join(', ')} with --zone. Replicas spread over the zones once every node has one.`,
      fewZones: 'Add nodes in other zones. Surviving the loss of one takes three.',
      crowded: 'One zone holds three of five replicas. Add a node in a smaller zone, or run norikv replicas 3.',
      placement:
        'Replicas are moving to other zones. If that takes long, check the disks and the network between the zones.',
    }[cause],
  ],
  ledElsewhere: ({ zone, groups, cause }) => [
    `${countGroups(groups)} ${groups === 1 ? 'is' : 'are'} led outside the preferred zone ${zone}.`,
    {
      noNode: 'The zone has no node that stays. Add one, or change norikv leaders --zones.',
      noReplica:
        'Some groups have no replica there, and no replica moves for a leader. List further zones, or use fewer.',
      moving: 'Leaders move there within a minute once its nodes are healthy. Otherwise see their problems.',
    }[cause],
  ],

  noCluster: ({ detail }, { Node }) => [`${Node} has no data and has found no cluster: ${detail}.`, `${INIT_ADVICE}.`],
  joinStuck: ({ isEmpty, peerPort, gossipPort, advertised }, { id, Node }) => [
    `${Node} has waited for more than 30 s to join the cluster.`,
    join(
      isEmpty && `${MOUNT_ADVICE}.`,
      `Check that the other nodes are running, and that the firewall admits them to its ${portOf('peer', peerPort)} (TCP) ` +
        `and ${portOf('gossip', gossipPort)} (TCP and UDP).`,
      advertised === '' ? 'Behind NAT, set peer-advertise.' : `They connect to it at ${advertised} (peer-advertise).`,
      isMainWorker(id) ? 'The log says what it waits for.' : 'Open the worker-ports between all nodes.',
    ),
  ],
  refusal: ({ detail, isFenced }, { Node }) => [
    `${Node} is not ready: ${asSentence(detail)}`,
    isFenced
      ? 'Finish the recovery: when norikv recover has stored its backup, stop this cluster and run norikv restore.'
      : `Check the free space of its disk, and its log. ${ASK}`,
  ],
  noMajority: (_, { Node }) => [
    `${Node} is not ready: it cannot reach a majority of the cluster.`,
    'Start any nodes that are down. If all run, check the peer ports and the firewall.',
  ],
  logCheck: (_, { Node }) => [
    `${Node} is not ready: it is checking its log against the leaders after a restart.`,
    'Start any nodes that are down.',
  ],
  belowBaseLevel: (_, { Node }) => [
    `${Node} is not ready: ${asSentence(BELOW_BASE_LEVEL)}`,
    'Start the remaining nodes with this release. The others wait briefly for them, and then continue.',
  ],
  peerDisconnected: ({ peer }, { node }) => [
    `${NameOf(peer)} is up, but ${node} has no peer connection to it and cannot replicate to it.`,
    `Check peer-addr and peer-advertise of node ${hostOf(peer)}, the firewall, and both logs. ${ASK}`,
  ],
  linkBroken: ({ peer }, { node }) => [
    `${NameOf(peer)} is up and other nodes reach it, but ${node} has no working peer connection to it.`,
    `Check the firewall and the route between the two, in both directions, and peer-advertise of both. ${ASK}`,
  ],
  cutOff: ({ from, hasWorkers }, { Node }) => [
    `${Node} is not ready: it has no working peer link with ${namesOf(from)}, and cannot reach the leaders of some Raft groups.`,
    `Check peer-advertise at both ends, and that the firewall admits ${portsOf('peer-addr', hasWorkers)} over TCP in both directions. ${ASK}`,
  ],
  udpBlocked: (figures, { node }) => [
    `Gossip between ${node} and ${namesOf(distinctHosts(figures.with).sort())} works over TCP, but not over UDP. Healthy nodes can be declared down.`,
    `Check that the firewall admits ${portsOf('gossip-addr', figures.hasWorkers)} over UDP in both directions. A container must publish its UDP ports separately.`,
  ],
  impaired: ({ reason, detail }, { Node }) => [
    `${Node} leaves the leadership of its Raft groups to other nodes, because ${detail}.`,
    `${
      {
        link: 'Open the peer ports between the nodes, in both directions. If they are open, check the MTU of the path.',
        disk: 'Check whether the volume is throttled, shared or failing.',
        replication:
          'The likely cause is a wrong MTU. Check it along the path, above all on tunnels and overlay networks, and check ' +
          'firewalls that limit connections.',
        quorum: "Check that the firewall admits the node's peer port, and the MTU of the path in both directions.",
      }[reason]
    } The node can lead again once the fault has ended.`,
  ],
  snapshotPaced: ({ peer }, subject) => [
    `${NameOf(peer)} is receiving a snapshot. Writes are throttled, so that the log of ${subject.node} stays within its limit meanwhile.`,
    snapshotAdvice(subject),
  ],
  snapshotLoop: ({ peer, group, overruns }, subject) => [
    `${NameOf(peer)} needs another snapshot of Raft group ${group}: the log of ${subject.node} has outgrown its limit during ${count(overruns, 'transfer')}.`,
    `${snapshotAdvice(subject)} Otherwise reduce the writes, or lower pacing-floor-percent on all nodes.`,
  ],
  keysLocked: ({ group, home, ageMs }, { node }) => [
    `A transaction has locked keys of Raft group ${group} for ${Math.floor(ageMs / 1000)} s, and waits for Raft group ${home}. ` +
      'Reads and writes of those keys time out.',
    `Restore the quorum of Raft group ${home}, and check that ${node} reaches its leader and accepts writes. The keys then unlock by themselves.`,
  ],
  keyContended: ({ group, waiters, waitMs }) => [
    `${waiters} requests are waiting for one key of Raft group ${group}, the oldest for ${waitMs} ms. Transactions that write it run one at a time.`,
    'An admin can see the key with `norikv top --keys`, or at /meta/contention. Split the key, update it with increment, ' +
      'or give the keys of those transactions a common hash tag.',
  ],
  damaged: ({ groups, files, waitsFor }, { node }) => [
    join(`The data of ${describeGroups(groups)} is damaged on ${node}.`, corrupt(files)),
    repairAdvice(waitsFor),
  ],
  emptied: ({ groups, waitsFor }, { Node }) => [
    `${Node} has deleted its data of ${describeGroups(groups)} to make room for a snapshot.`,
    repairAdvice(waitsFor),
  ],
  noIntactReplica: ({ groups, files }, { node }) => [
    join(`The data of ${describeGroups(groups)} is damaged on ${node}, and no intact replica exists.`, corrupt(files)),
    'Some keys cannot be read. Keep the data directories. Save the readable keys with `norikv export --salvage`, or ' +
      'restore a backup with `norikv restore`.',
  ],
  diverged: ({ groups }, { node }) => [
    `The data of ${describeGroups(groups)} on ${node} differs from that of other replicas.`,
    'Reads may return wrong values. Run `norikv check --repair`, which rebuilds a replica that differs from a majority. ' +
      'If the node differs in the meta group (0), replace the node instead.',
  ],
  snapshotNoRoom: ({ groups, neededBytes, detail }, { Node }) => [
    `${Node} needs a snapshot of ${describeGroups(groups)}, but has no room for it. ${detail}`,
    `If this lasts, enlarge the node's disk until ${inMib(neededBytes)} are free. Keep its data directory. ${ASK}`,
  ],
  repaired: ({ count }, { node }) => [
    `Damaged replicas were rebuilt on ${node}: ${count} since its start, the last within the hour.`,
    "No data was lost. Check the host's disk and memory, and replace the node if this recurs.",
  ],
  diskFills: ({ usedShare, freeBytes, hasOneGroup, factor }, { node }) => [
    `Disk space is low on ${node}: ${Math.ceil(100 * usedShare)} % used, ${size(freeBytes)} free.`,
    join(
      'Free disk space, run norikv compact after deletes, or',
      hasOneGroup
        ? 'enlarge the disks, one node at a time. With one Raft group, further nodes take no data.'
        : `add nodes beyond the ${factor > REPLICATION_FACTOR ? 'fifth' : 'third'}.`,
      'Writes are rejected when the disk is full.',
    ),
  ],
  diskSlow: ({ meanMs }, { node }) => [
    `WAL fsync takes ${Math.round(meanMs)} ms on average on ${node}, which delays writes.`,
    'Check for other processes that use the disk, or move the node to a faster disk.',
  ],
  diskStalled: ({ forMs }, { node }) => [
    `The disk of ${node} is stalled: a WAL write has not completed for ${Math.round(forMs / 1000)} s.`,
    `Check the data volume and the kernel log. If the disk does not recover, replace the node. ${ASK}`,
  ],
  writesStall: ({ hasOneGroup }, { node }) => [
    `Writes on ${node} are stalling until flushes and compactions catch up.`,
    'The write rate exceeds the capacity of the disk or CPU. Spread the load or ' +
      (hasOneGroup ? 'use faster machines. Further nodes help only after norikv split.' : 'add a node.'),
  ],
  overloaded: ({ perSecond }, { Node }) => [
    `${Node} is overloaded, and refuses about ${Math.round(perSecond)} of its requests each second.`,
    'Have the clients send less at once or allow longer timeouts, or add workers or nodes.',
  ],
  requestsFail: ({ status, perSecond, share }, { node }) => [
    `${Math.round(perSecond)} requests per second fail on ${node} with ${status}, ${percent(share)} of all requests.`,
    status === 'VERSION_MISMATCH' || status === 'ALREADY_EXISTS'
      ? 'A client is retrying failed conditional writes. It should reread the key and back off between attempts.'
      : 'Check for a client that retries without backoff.',
  ],
  shardHot: ({ shard, perSecond, share }, { node }) => [
    `Shard ${shard} receives ${percent(share)} of the writes on ${node} (${Math.round(perSecond)} per second).`,
    '`norikv top --keys` shows the busiest keys. Spread writes over more keys and hash tags. Keys with the same tag share a shard.',
  ],
  loopBlocked: ({ lateMs, hasOneGroup }, { node }) => [
    `The event loop of ${node} was blocked for ${Math.round(lateMs)} ms.`,
    'The node is CPU-bound or was paused by its host. Check for competing processes and very large requests' +
      (hasOneGroup
        ? '. Further workers or nodes help only after norikv split.'
        : ', raise --workers if cores are idle, or add nodes.'),
  ],
  coresIdle: ({ idle, cores, running, fitting, hasOneGroup }, { node }) => [
    `The event loop of ${node} is saturated, while ${idle} of ${cores} cores idle.`,
    join(
      hasOneGroup && 'One worker leads the only Raft group, so run norikv split first.',
      running < fitting || running === 1
        ? `Restart the node with --workers ${Math.max(2, fitting)}, and 1 GiB of memory-budget for each.`
        : 'Spread the load over more keys and connections, and use an SDK that sends to the leading worker. If the node ' +
            'leads all Raft groups of a cluster, set --leader-placement spread.',
    ),
  ],
  memoryLow: ({ usedBytes, bytes }, { Node }) => [
    `${Node} uses ${mib(usedBytes)} of its ${mib(bytes)} of memory, and may be killed.`,
    'Give it more memory, or lower memory-budget.',
  ],
  heapLow: ({ usedBytes, bytes }, { Node }) => [
    `${Node} uses ${mib(usedBytes)} of its JavaScript heap of ${mib(bytes)}, and may abort.`,
    'Give it more memory, or raise --max-old-space-size in NODE_OPTIONS.',
  ],
  dedupLow: ({ usedBytes, bytes, clients, smallest, isRefusing }, { node }) => [
    `The deduplication tables on ${node} take ${mib(usedBytes)} for ${clients} clients, and node ${hostOf(smallest)} has memory for ` +
      `${mib(bytes)}. Writes of new clients ${isRefusing ? 'are' : 'may soon be'} refused.`,
    `Reuse clients, because each is kept for 10 minutes. Or give ${hostOf(smallest)} more memory. With users, norikv top --keys names the largest holders.`,
  ],
  limitNear: ({ limit, used, max }, { node }) => [
    `Clients hold ${Math.round((100 * used) / max)}% of the limit '${limit}' on ${node}: ${used} of ${max}.`,
    'Check for a client that leaks them. With users, norikv top --keys names the largest holders.',
  ],
  portFull: ({ port, openFilesMax }, { Node }) => [
    `${Node} refuses new connections on ${port}-addr, to stay within ${openFilesMax ? `its limit of ${openFilesMax} open files` : 'the connection limit'}.`,
    join(
      openFilesMax !== undefined && RAISE_FILE_LIMIT,
      port === 'rpc' || port === 'http'
        ? 'Check for a client that leaks connections, or opens one for each request.'
        : 'Check what connects to that port, which only other nodes should reach.',
    ),
  ],
  outOfFiles: (_, { Node }) => [
    `${Node} has run out of open files. It refuses all new connections, and writes may fail.`,
    RAISE_FILE_LIMIT,
  ],
  snapshotOld: ({ oldestMs, pinnedBytes, pinnedBytesMax }, { node }) => [
    `A client's snapshot has been open for ${Math.round(oldestMs / 1000)} s, and pins about ${mib(pinnedBytes)} on ${node}. It ends at ${mib(pinnedBytesMax)}.`,
    'Check that clients close their snapshots. If a long read must finish, raise max-pinned-mb.',
  ],
  snapshotEnded: ({ detail }, { node }) => [
    `A client's snapshot was ended on ${node}: ${detail}.`,
    'Repeat the read when there are fewer writes, free disk space, or raise max-pinned-mb.',
  ],
  snapshotRefused: (_, { node }) => [
    `A snapshot was refused on ${node}, because too many are open.`,
    'Check that clients close their snapshots, or raise max-snapshots-per-user.',
  ],
  clockJumped: ({ aheadMs, adoptsInMs }, { node }) => [
    `The clock of ${node} has jumped, and is ${describeSkew(aheadMs)} the elapsed time. Keys expire by the elapsed time, until the ` +
      `node adopts the clock in ${Math.ceil(adoptsInMs / 60_000)} min.`,
    'If the clock is wrong, correct it before then, and do not restart the node meanwhile.',
  ],
  clockSkewed: ({ aheadMs }, { node }) => [
    `The clock of ${node} is ${describeSkew(aheadMs)} the majority's. The node does not lead Raft groups until the clock is corrected.`,
    'Synchronize the clock with NTP.',
  ],
  clockDisputed: ({ aheadMs, other }, { node }) => [
    `The clock of ${node} is ${describeSkew(aheadMs)} that of node ${other}, and no majority agrees on the time. Writes with a TTL may be rejected.`,
    'Synchronize the clock with NTP.',
  ],
  groupClockAhead: ({ aheadMs }, { node }) => [
    `The TTL clock of a Raft group on ${node} is ${describeSkew(aheadMs)} the system clock, which was set back or ran ahead earlier. ` +
      'Keys with a TTL can expire late.',
    'Keep the clocks of all nodes synchronized with NTP.',
  ],
  certificateExpires: ({ isOfCa, leftDays }, { node }) => [
    `The ${isOfCa ? 'CA ' : ''}certificate of ${node} ` +
      (leftDays < 0
        ? 'has expired. New TLS connections fail.'
        : `expires in ${leftDays === 0 ? 'less than a day' : count(leftDays, 'day')}.`),
    isOfCa
      ? 'Rotate the CA: add a new one to ca.crt on all nodes and clients, then renew every certificate with it.'
      : 'Renew it with `norikv cert node` or at your CA, and copy it into certs-dir. No restart is needed.',
  ],
  certificateLacksHost: ({ host }, { node }) => [
    `The certificate of ${node} does not cover the advertised host ${host}, so clients that dial it fail.`,
    'Add the host with `norikv cert node ID HOST...`, or set rpc-advertise and http-advertise to a name in the certificate.',
  ],
  reloadFailed: ({ detail }, { Node }) => [
    `${Node} still uses its previous credentials: ${asClause(detail)}.`,
    'Correct the file in certs-dir. Until then, the node cannot be restarted.',
  ],
  restartBlocked: ({ cause, detail }, { Node }) => [
    `${Node} could not start again: ${detail}`,
    {
      config: 'Correct or restore the configuration file before the node stops.',
      'data-dir':
        'Undo the change before the node stops. If its data directory is damaged, replace the node with an empty one.',
      credentials: 'Correct or restore the file in certs-dir before the node stops. No restart is needed.',
      keys:
        'Do not restart the node: its memory may hold the only copy of the encryption key. Restore the key source from ' +
        'its stored copy. If the key is lost, take an encrypted backup now. Then replace one node at a time, each after ' +
        '`norikv status --safe-to-stop NODE --skip-restart-check`, or restore the backup if that never succeeds.',
      address: 'Correct the address in the configuration, or free its port, before the node stops.',
    }[cause],
  ],
  filesRemain: ({ keyId }, { Node }) => [`${Node} still has files under the encryption key ${keyId}.`, REWRITES],
  plaintextRemains: (_, { Node }) => [`${Node} still has files in plaintext.`, REWRITES],
  workerExited: ({ number, staysDown, detail }, { node }) => [
    `Worker ${number} of ${node} ${staysDown ? 'stays down' : 'keeps exiting'}: ${asSentence(detail)}`,
    'Remove the cause, and restart the node. If the data is damaged and the other nodes are healthy, stop the node, ' +
      `delete ${number === 0 ? 'its data' : `worker-${number} in its data directory`}, and start it again.`,
  ],
  workersWaiting: ({ running, wanted, detail }, { Node }) => [
    `${Node} runs ${running} of its ${wanted} workers.`,
    `${asSentence(detail)} The other workers then start by themselves.`,
  ],
  replaced: ({ successorId }) => [
    `The restored cluster ${successorId} has replaced this one, so its nodes refuse clients.`,
    'Their data is kept, and norikv backup can save it to another destination. Stop the nodes. To go back to this ' +
      `cluster instead, stop the restored one and run: norikv reinstate ${successorId}`,
  ],
  predecessorRuns: ({ clusterId, hosts, isServing }) => [
    `The replaced cluster ${clusterId} still runs on ${hosts.join(', ')}, and ${isServing ? 'may acknowledge writes that this one lacks' : 'refuses clients'}.`,
    join(
      isServing && 'It was reinstated, or has not learned of this cluster yet.',
      'Stop its nodes. To add one to this cluster, move its data away and start it empty.',
    ),
  ],
  modesDiffer: ({ modes }) => [
    `The nodes have different security settings: ${modes.map(({ tls, auth, hosts }) => `tls=${tls} auth=${auth} on ${hosts.join(', ')}`).join('; ')}.`,
    'Finish the rolling restart. Any node can serve any key, so the weakest settings apply to all data.',
  ],
  encryptionDiffers: ({ plain }) => [
    `Encryption at rest is off on ${distinctHosts(plain).sort().join(', ')}, and on elsewhere.`,
    'Finish the rolling restart. A node without an encryption key stores its replicas in plaintext.',
  ],
  backupMissing: ({ maxAgeMs }) => [
    `The cluster is more than ${age(maxAgeMs)} old, and no backup has been recorded.`,
    'Schedule norikv backup. If this cluster needs no backups, set max-backup-age-s to 0.',
  ],
  backupOverdue: ({ maxAgeMs }) => [
    `The last backup is more than ${age(maxAgeMs)} old.`,
    'Check the log of the job that runs norikv backup. If you back up less often, raise max-backup-age-s.',
  ],
  backupAhead: () => [
    'The last backup is dated in the future, so its age is unknown.',
    'A clock was wrong during that backup, or is wrong now. Synchronize the clocks, then run norikv backup.',
  ],
  workersIdle: ({ workers, groups, needsForce }) => [
    `The cluster has ${workers} workers for ${countGroups(groups)}, so at least ${count(workers - groups, 'of them leads', 'of them lead')} nothing.`,
    needsForce === undefined
      ? 'Lower --workers, or restore a backup with more --replication-groups.'
      : `Lower --workers, or run ${splitCommand(needsForce)}. ${SPLIT_COST}`,
  ],
  tooManyMembers: ({ workers, hosts }) => [
    `The cluster has ${workers} workers on ${hosts} nodes, but at most ${MEMBERS_MAX} are supported.`,
    `Every worker connects to every other. ${hosts > MEMBERS_MAX ? 'Decommission nodes' : 'Lower --workers'} until ${MEMBERS_MAX} workers remain.`,
  ],
  splitPlanned: ({ groups, roomBytes, detail, ...plan }, subject) => [
    `The cluster has grown, and will split its Raft group into ${groups} by itself.`,
    join(
      plan.factor <= REPLICATION_FACTOR && 'If the nodes are for five replicas, run norikv replicas 5.',
      `To split now, run norikv split. ${KEEP} Otherwise the split begins ${splitStart(plan)}.`,
      detail && `It waits: ${detail}`,
      SPLIT_COST,
      splitRoom(roomBytes, subject),
    ),
  ],
  splitDeferred: ({ detail }) => [
    'The cluster has grown, but does not split its Raft group, because that would make it slower.',
    `${detail} Give keys that are used together a common hash tag, or add nodes. To split anyway, run norikv split. ${KEEP}`,
  ],
  splitCopying: ({ groups, copiedShare, detail }) => [
    `The cluster is splitting its Raft group into ${groups}.`,
    join(
      `${Math.floor(100 * copiedShare)} % of the data is copied.`,
      detail && `It waits: ${detail}`,
      'A node that restarts begins its copy again.',
      KEEP,
    ),
  ],
  splitRestarting: () => [
    'The nodes restart to complete the split, so requests have to wait.',
    'If that takes over a minute, start any nodes that are down, and read the logs of the others.',
  ],
  splitFailed: ({ detail, ...plan }) => [
    `A split has given up, and the cluster still has one Raft group. ${detail}`,
    join(
      'Remove the cause, and run norikv split.',
      plan.startsInMin !== undefined && `The cluster tries again ${splitStart(plan)}.`,
      KEEP,
    ),
  ],
  membersIdle: ({ members, holding, roomBytes }, subject) => [
    `The cluster has ${members} members, but only ${holding} can hold its one Raft group.`,
    splitAdvice('To use all members', roomBytes, subject),
  ],
  groupLarge: ({ roomBytes }, subject) => [
    'The only Raft group has more than 10 GiB, which a repair or a new node copies in one piece.',
    splitAdvice('To divide it', roomBytes, subject),
  ],
  splitRoomLow: ({ roomBytes, isLacking }, subject) => [
    `The disk of ${subject.node} ${isLacking ? 'lacks' : 'will soon lack'} room for the copy that a split needs.`,
    splitAdvice(
      isLacking
        ? `Make ${(Math.ceil((10 * roomBytes) / 2 ** 30) / 10).toFixed(1)} GiB free. Then`
        : 'To split while there is room',
      roomBytes,
      subject,
    ),
  ],
  saturatedByGets: ({ isAlone, needsForce }, { Node }) => [
    `${Node} leads the only Raft group, and its event loop is saturated by gets.`,
    isAlone
      ? `To use more cores, run ${splitCommand(needsForce)}, and raise --workers. ${SPLIT_COST}`
      : `Let followers serve reads that may be stale. Or, to spread the leaders, run ${splitCommand(needsForce)}. ${SPLIT_COST}`,
  ],
  quoted: ({ message, advice }, { Node }) => [`${Node} reports: ${message}`, advice],
};

/** @param id the member that has the finding. Default: the one that logs the text */
export const textOf = (finding: Finding, id?: MemberId): Text => {
  const node = id === undefined ? 'this node' : nameOf(id);
  const text = TEXTS[finding.kind] as (figures: Finding, subject: Subject) => Text;
  return text(finding, { id: id ?? '', node, Node: capitalized(node) });
};
