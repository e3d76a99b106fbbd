// Relays the backup calls that address another member (docs/formats/peer-call.md). A request is the name of a method
// of `norikv.v1.Backup` and its protobuf message; the response is the method's protobuf message.
import { create, type DescMethod, fromBinary, type Message, toBinary } from '@bufbuild/protobuf';
import { Backup } from 'norikv-protocol';
import type { BackupMember } from '../../core/backup/backup-service.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { readText, writeText } from '../../domain/codec/byte-text.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { BackupSource } from '../../ports/backup.js';
import { PEER_METHOD, type PeerCalls } from '../../ports/peer-calls.js';
import {
  type BackupCall,
  type BackupMethod,
  backupClient,
  backupHandlers,
  type Response,
  WORK_TIMEOUT_MS,
} from './messages.js';

/** Another member, through peer calls. Its errors name it. `calls` is undefined on a node that has no peers. */
export const relayedMember = (calls: PeerCalls | undefined, nodeId: string): BackupMember => {
  const call: BackupCall = async (localName, request) => {
    if (calls === undefined) throw new NodeError('UNAVAILABLE', `Node ${nodeId} cannot be reached.`);
    const { name, input, output }: DescMethod = Backup.method[localName];
    const body = new ByteWriter(256);
    writeText(name, body);
    body.bytes(toBinary(input, create(input, request)));
    try {
      const response = await calls.call(nodeId, PEER_METHOD.backupRelay, body.view(), WORK_TIMEOUT_MS[localName]);
      return fromBinary(output, response) as Response<typeof localName>;
    } catch (error) {
      throw nameMember(nodeId, asNodeError(error));
    }
  };
  const client = backupClient(call);
  return { ...client.node(nodeId), recordBackup: (timeMs) => client.recordBackup(timeMs) };
};

const nameMember = (nodeId: string, cause: NodeError): NodeError => {
  if (cause.code === 'UNIMPLEMENTED') {
    const message = `Node ${nodeId} runs an older release that does not support backups. Upgrade it.`;
    return new NodeError('UNAVAILABLE', message, { cause });
  }
  const isNamed = cause.message.toLowerCase().includes(`node ${nodeId.toLowerCase()} `);
  return isNamed ? cause : new NodeError(cause.code, `Node ${nodeId}: ${cause.message}`, { cause });
};

/** The handler of relayed calls. They are served by this node's own `member`, and never relayed again. */
export const serveRelay = (member: BackupMember): ((body: Uint8Array) => Promise<Uint8Array>) => {
  const notRelayed = () => Promise.reject(new NodeError('UNIMPLEMENTED', 'This backup method is not relayed.'));
  const source: BackupSource = {
    layout: notRelayed,
    startGroups: notRelayed,
    cut: notRelayed,
    node: () => member,
    recordBackup: (timeMs) => member.recordBackup(timeMs),
  };
  const handlers = backupHandlers(source) as Record<BackupMethod, (request: never) => Promise<Record<string, unknown>>>;
  return async (body) => {
    const from = new ByteReader(body);
    const name = readText(from);
    const method = Backup.methods.find((each) => each.name === name);
    if (method === undefined) return notRelayed();
    const request: Message = fromBinary(method.input, from.bytes(from.remaining));
    const response = await handlers[method.localName as BackupMethod](request as never);
    return toBinary(method.output, create(method.output, response));
  };
};
