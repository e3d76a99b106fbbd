// Simulates a network partition inside one node's thread. Each node blocks the connections that it dials and the
// datagrams that it sends, which together cover all traffic.
//
// As on a real network, connections stay open: written data is delivered if the partition heals in time, and lost if
// one side closes first. A node's components open their own sockets, so this module patches the socket prototypes, in
// this thread only.
import { Socket as UdpSocket } from 'node:dgram';
import { subscribe } from 'node:diagnostics_channel';
import { Socket } from 'node:net';

export interface InterceptedNetwork {
  /** Blocks or unblocks connections according to the current partition. */
  sync(): void;
  /** Stops receiving. Node aborts the process if datagrams or HTTP/2 frames reach a thread that is exiting. */
  end(): void;
}

/** @param isCut whether a local port is currently on the other side of the partition */
export const interceptNetwork = (isCut: (port: number) => boolean): InterceptedNetwork => {
  /** Outgoing connections, and whether each is blocked. */
  const connections = new Map<Socket, { readonly port: number; isHeld: boolean; dial: (() => void) | undefined }>();

  const { connect } = Socket.prototype;
  Socket.prototype.connect = function (this: Socket, ...given: unknown[]) {
    const port = portOf(given);
    const dial = () => Reflect.apply(connect, this, given) as Socket;
    if (port === undefined) return dial();
    const isHeld = isCut(port);
    connections.set(this, { port, isHeld, dial: isHeld ? dial : undefined });
    this.once('close', () => connections.delete(this));
    return isHeld ? this : dial();
  } as typeof connect;

  const accepted = new Set<Socket>();
  subscribe('net.server.socket', (message) => {
    const { socket } = message as { readonly socket: Socket };
    accepted.add(socket);
    socket.once('close', () => accepted.delete(socket));
  });

  const udpSockets = new Set<UdpSocket>();
  const { send } = UdpSocket.prototype;
  UdpSocket.prototype.send = function (this: UdpSocket, ...given: unknown[]) {
    if (!udpSockets.has(this)) {
      udpSockets.add(this);
      this.once('close', () => udpSockets.delete(this));
    }
    const port = given.findLast((each) => typeof each === 'number');
    if (port === undefined || !isCut(port)) return Reflect.apply(send, this, given);
    const done = given.at(-1);
    if (typeof done === 'function') setImmediate(() => done(null, 0));
  } as typeof send;

  return {
    sync() {
      for (const [socket, connection] of connections) {
        const isHeld = isCut(connection.port);
        if (isHeld === connection.isHeld) continue;
        connection.isHeld = isHeld;
        if (isHeld) {
          socket.cork();
          socket.pause();
        } else if (connection.dial !== undefined) {
          connection.dial();
          connection.dial = undefined;
        } else {
          socket.uncork();
          socket.resume();
        }
      }
    },
    end() {
      for (const socket of udpSockets) socket.close();
      for (const socket of accepted) socket.destroy();
    },
  };
};

/** Extracts the port from the arguments of `connect`. `net.connect` passes them as a nested array. */
const portOf = ([first]: readonly unknown[]): number | undefined => {
  const options = Array.isArray(first) ? first[0] : first;
  const port = typeof options === 'object' ? (options as { readonly port?: unknown } | null)?.port : options;
  return port === undefined ? undefined : Number(port);
};
