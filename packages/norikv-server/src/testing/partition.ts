// The network between the nodes of a test cluster, as one node's thread sees it: what it sends to nodes on the other side of a partition gets
// lost without a word. Each node does so for the connections that it dials and the datagrams that it sends, which together are all there is.
//
// As on a real network, connections stand: what was written to them waits, arrives when the partition is healed in time, and is lost when one
// side gives the connection up. The parts of a node open their sockets themselves, so these are held where Node opens them, in this thread alone.
import { Socket as UdpSocket } from 'node:dgram';
import { subscribe } from 'node:diagnostics_channel';
import { Socket } from 'node:net';

/** Ways to other nodes. */
export interface Ways {
  /** Opens and cuts what has changed. */
  look(): void;
  /** Stops receiving. Node aborts the process if datagrams or HTTP/2 frames reach a thread that is exiting. */
  end(): void;
}

/** @param isCut whether nothing gets through to a port of this machine now */
export const watchWays = (isCut: (port: number) => boolean): Ways => {
  /** Connections to ports that could be cut, and whether they are held. */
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
    look() {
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

/** Of the arguments of `connect`, which come as a list of their own from `net.connect`. */
const portOf = ([first]: readonly unknown[]): number | undefined => {
  const options = Array.isArray(first) ? first[0] : first;
  const port = typeof options === 'object' ? (options as { readonly port?: unknown } | null)?.port : options;
  return port === undefined ? undefined : Number(port);
};
