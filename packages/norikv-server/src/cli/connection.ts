// TLS and the token of the calls that the CLI makes without the SDK's client: RPCs, HTTP requests and WebSockets.
import type { Agent } from 'node:http';
import type { ConnectionOptions } from 'node:tls';
import type { WebSocket } from 'ws';
import { CommandFailure, EXIT, usageFailure } from './failure.js';
import type { SessionOptions } from './session.js';
import { dialerOfStore } from './store-dialer.js';

/** A node's certificate cannot be verified, or the node has none. */
class HandshakeFailure extends CommandFailure {}

export const isHandshakeFailure = (error: unknown): error is CommandFailure => error instanceof HandshakeFailure;

/** Whether the cause is a token or a certificate, so that waiting would not help. */
export const isCredentialFailure = (error: unknown): error is CommandFailure =>
  error instanceof HandshakeFailure ||
  (error instanceof CommandFailure && (error.exitCode === EXIT.denied || error.exitCode === EXIT.usage));

/** How to reach one port of a node. */
export interface Connection {
  /** `http://HOST:PORT` or `https://HOST:PORT`. */
  readonly origin: string;
  /** For `http.request` and its relatives. */
  readonly options: ConnectionOptions & { readonly agent: Agent; readonly headers: Readonly<Record<string, string>> };
  /** Explains a failed TLS handshake. Undefined for any other error. */
  readonly handshakeFailure: (error: unknown) => CommandFailure | undefined;
  /** Adds the missing options to the message of an `UNAUTHENTICATED` response. */
  readonly refusal: (message: string) => CommandFailure;
}

const agents: { http?: Agent; https?: Agent; store?: Agent } = {};

/** Like Node's global agent, except that the global one may use an outbound proxy, which would get the token. */
const agentOf = async (scheme: 'http' | 'https'): Promise<Agent> => {
  const { Agent } = await (scheme === 'http' ? import('node:http') : import('node:https'));
  return (agents[scheme] ??= new Agent({ keepAlive: true, timeout: 5000 }));
};

const agentOfStore = async (dir: string): Promise<Agent> => {
  const [{ Agent }, createConnection] = await Promise.all([import('node:http'), dialerOfStore(dir)]);
  return (agents.store ??= Object.assign(new Agent({ keepAlive: true }), { createConnection }));
};

/** @throws CommandFailure for a store, which has no HTTP port */
const httpConnectionTo = (session: SessionOptions, address: string): Promise<Connection> => {
  if (session.storeDir === undefined) return connectionTo(session, address);
  throw usageFailure('This command needs the HTTP port of a node. Serve the store with norikv start --data-dir');
};

/** @throws CommandFailure if the credentials are unusable, or the token would leave this machine in plaintext */
export const connectionTo = async (session: SessionOptions, address: string): Promise<Connection> => {
  const credentials = await session.credentials();
  let tls: ConnectionOptions | undefined;
  try {
    tls = credentials.connectionOptions(address);
  } catch (error) {
    throw usageFailure((error as Error).message);
  }
  const token = await credentials.token?.();
  const { storeDir } = session;
  const agent = await (storeDir === undefined ? agentOf(tls === undefined ? 'http' : 'https') : agentOfStore(storeDir));
  return {
    origin: `${tls === undefined ? 'http' : 'https'}://${address}`,
    options: { ...tls, agent, headers: token === undefined ? {} : { authorization: `Bearer ${token}` } },
    handshakeFailure: (error) => {
      const failure = credentials.handshakeError(error);
      return failure && new HandshakeFailure(failure.code, failure.message);
    },
    refusal: (message) => new CommandFailure('UNAUTHENTICATED', credentials.refusalError(message).message),
  };
};

/** The error for an unexpected HTTP status. */
const statusFailure = ({ refusal }: Connection, status: number | undefined): Error =>
  status === 401
    ? refusal('The node refused the token. Ask an admin for a new one')
    : new Error(`HTTP status ${status}`);

/** Fetches a page from a node's HTTP port. 503 is the status of `/health` on a node that is not ready. */
export const fetchText = async (
  session: SessionOptions,
  address: string,
  path: string,
  accepted: readonly number[] = [200, 503],
): Promise<string> => {
  const connection = await httpConnectionTo(session, address);
  const [{ get }, { text }] = await Promise.all([
    connection.origin.startsWith('https:') ? import('node:https') : import('node:http'),
    import('node:stream/consumers'),
  ]);
  const signal = AbortSignal.timeout(session.timeoutMs);
  try {
    return await new Promise<string>((resolve, reject) => {
      get(connection.origin + path, { ...connection.options, signal }, (response) => {
        if (accepted.includes(response.statusCode!)) text(response).then(resolve, reject);
        else reject(statusFailure(connection, response.resume().statusCode));
      }).on('error', reject);
    });
  } catch (error) {
    throw signal.aborted ? signal.reason : (connection.handshakeFailure(error) ?? error);
  }
};

/** What happens on a WebSocket. `onError` may be called again after the first error. */
interface SocketEvents {
  readonly onMessage: (message: Buffer) => void;
  readonly onError: (error: Error) => void;
  readonly onClose: () => void;
}

/** Opens a WebSocket to a node's HTTP port. The caller must terminate it. */
export const openSocket = async (
  session: SessionOptions,
  address: string,
  path: string,
  { onMessage, onError, onClose }: SocketEvents,
): Promise<WebSocket> => {
  const [connection, { WebSocket }] = await Promise.all([httpConnectionTo(session, address), import('ws')]);
  // The types of ws misdeclare checkServerIdentity.
  return new WebSocket(connection.origin.replace(/^http/, 'ws') + path, connection.options as object)
    .on('message', (data) => onMessage(data as Buffer))
    .on('unexpected-response', (_, { statusCode }) => onError(statusFailure(connection, statusCode)))
    .on('error', (error) => onError(connection.handshakeFailure(error) ?? error))
    .on('close', onClose);
};
