// An HTTP proxy that passes requests to a server unchanged, except for the faults that a test queues.
import { once } from 'node:events';
import { createServer, type IncomingMessage, type OutgoingHttpHeaders, request, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';

export type Fault =
  | 'pass'
  | 'reset'
  | 'hang'
  | 'lose-response'
  | 'truncate-response'
  | 'corrupt-request'
  | { status: number; body?: string; headers?: OutgoingHttpHeaders };

export async function startFaultyProxy(target: string, tls?: { key: string; cert: string }) {
  const faults: Fault[] = [];
  const requests: { method: string; url: string; headers: IncomingMessage['headers'] }[] = [];
  const handle = async (incoming: IncomingMessage, outgoing: ServerResponse) => {
    const { method = '', url = '', headers } = incoming;
    requests.push({ method, url, headers });
    const fault = faults.shift() ?? 'pass';
    if (fault === 'reset') return void outgoing.destroy();
    const body = await buffer(incoming);
    if (fault === 'hang') return;
    if (typeof fault === 'object') return void outgoing.writeHead(fault.status, fault.headers).end(fault.body);
    if (fault === 'corrupt-request') body[0]! ^= 1;
    const forwarded = request(`${target}${url}`, { method, headers, agent: false }).end(body);
    const [response] = (await once(forwarded, 'response')) as [IncomingMessage];
    const result = await buffer(response);
    if (fault === 'lose-response') return void outgoing.destroy();
    outgoing.writeHead(response.statusCode!, response.headers);
    if (fault === 'truncate-response') outgoing.write(result.subarray(0, result.length >> 1), () => outgoing.destroy());
    else outgoing.end(result);
  };
  const listener = (incoming: IncomingMessage, outgoing: ServerResponse) =>
    void handle(incoming, outgoing).catch(() => outgoing.destroy());
  const server = tls === undefined ? createServer(listener) : createTlsServer(tls, listener);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    endpoint: `${tls === undefined ? 'http' : 'https'}://127.0.0.1:${(server.address() as AddressInfo).port}`,
    faults,
    requests,
    close: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}
