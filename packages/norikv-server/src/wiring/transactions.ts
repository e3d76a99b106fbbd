// Connects a node's part in transactions over several Raft groups to its store and its peers.
import type { Clock } from 'nori-io';
import type { Meter } from 'nori-observe';
import { txnCaller, txnHandler } from '../adapters/peer/txn-calls.js';
import { txnViewCodec, viewCaller, viewHandler } from '../adapters/peer/view-calls.js';
import { FailoverWatch } from '../core/forwarding/failover-watch.js';
import { CrossGroupTxns } from '../core/txn/cross-group-txns.js';
import { TxnViews, type TxnViewsDependencies } from '../core/views/txn-views.js';
import { NodeError } from '../domain/node-error.js';
import type { KvOperations } from '../ports/kv.js';
import { PEER_METHOD, type PeerCalls } from '../ports/peer-calls.js';
import type { ClusterRuntime } from './cluster.js';
import type { OpenedStore } from './store.js';

export interface TransactionParts {
  readonly opened: OpenedStore;
  readonly cluster: ClusterRuntime;
  /** Serves the reads that reveal a change of leader. */
  readonly node: KvOperations;
  readonly clock: Clock;
  readonly meter: Meter;
}

export const NO_PEERS: PeerCalls = {
  reachable: () => [],
  call: () => Promise.reject(new NodeError('UNAVAILABLE', 'This node has no peers.')),
};

export const serveTransactions = ({ opened, cluster, node, clock, meter }: TransactionParts): CrossGroupTxns => {
  const { peers } = cluster;
  const txns = new CrossGroupTxns({
    store: opened.store,
    clock,
    meter,
    peers,
    leaderOf: (group) => opened.log.leaderOf(group),
    failovers: new FailoverWatch(node, peers, clock),
    remote: txnCaller(cluster.calls ?? NO_PEERS),
  });
  cluster.serve(PEER_METHOD.transactions, txnHandler(txns.calls));
  return txns;
};

export const serveTxnViews = (
  parts: TransactionParts & Pick<TxnViewsDependencies, 'router' | 'forwarder' | 'txns' | 'randomBytes'>,
): TxnViews => {
  const { opened, cluster } = parts;
  const views = new TxnViews({
    ...parts,
    store: opened.store,
    peers: cluster.peers,
    codec: txnViewCodec,
    leaderOf: (group) => opened.log.leaderOf(group),
    remote: viewCaller(cluster.calls ?? NO_PEERS),
  });
  cluster.serve(PEER_METHOD.transactionViews, viewHandler(views.calls));
  return views;
};
