// The part of `node:net` that the transport uses, so that simulations can replace it.
import { connect, createServer, type Server, type Socket } from 'node:net';

/** Creates connections without TLS. */
export interface Net {
  connect(options: { readonly host: string; readonly port: number }, onConnect: () => void): Socket;
  createServer(options: { readonly noDelay?: boolean; readonly keepAlive?: boolean }): Server;
}

export const systemNet: Net = { connect, createServer };
