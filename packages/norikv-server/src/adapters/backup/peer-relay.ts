// Relays the backup calls that address another member, as RPCs of `norikv.v1.Backup` (docs/formats/peer-call.md).
import type { BackupMember } from '../../core/backup/backup-service.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import { PEER_CALLS } from '../../domain/peer-calls/call-table.js';
import type { BackupSource } from '../../ports/backup.js';
import type { CallHandler, PeerCalls } from '../../ports/peer-calls.js';
import { protobufCaller, protobufHandler } from '../peer/protobuf-call.js';
import { type BackupCall, backupClient, backupHandlers, WORK_TIMEOUT_MS } from './messages.js';

const NOT_RELAYED = 'This backup method is not relayed.';

/** Another member, through peer calls. Its errors name it. `calls` is undefined on a node that has no peers. */
export const relayedMember = (calls: PeerCalls | undefined, nodeId: string): BackupMember => {
  const call: BackupCall = async (localName, request) => {
    if (calls === undefined) throw new NodeError('UNAVAILABLE', `Node ${nodeId} cannot be reached.`);
    const response = protobufCaller(PEER_CALLS.backupRelay, calls)(
      nodeId,
      localName,
      request,
      WORK_TIMEOUT_MS[localName],
    );
    try {
      return await response;
    } catch (error) {
      throw nameMember(nodeId, asNodeError(error));
    }
  };
  const client = backupClient(call);
  return { ...client.node(nodeId), recordBackup: (timeMs) => client.recordBackup(timeMs) };
};

const nameMember = (nodeId: string, cause: NodeError): NodeError => {
  const isNamed = cause.message.toLowerCase().includes(`node ${nodeId.toLowerCase()} `);
  const { code, message, retryAfterMs } = cause;
  return isNamed ? cause : new NodeError(code, `Node ${nodeId}: ${message}`, { cause, retryAfterMs });
};

/** The handler of relayed calls. They are served by this node's own `member`, and never relayed again. */
export const serveRelay = (member: BackupMember): CallHandler => {
  const notRelayed = () => Promise.reject(new NodeError('UNIMPLEMENTED', NOT_RELAYED));
  const source: BackupSource = {
    layout: notRelayed,
    startGroups: notRelayed,
    cut: notRelayed,
    node: () => member,
    recordBackup: (timeMs) => member.recordBackup(timeMs),
  };
  return protobufHandler(PEER_CALLS.backupRelay, backupHandlers(source), NOT_RELAYED);
};
