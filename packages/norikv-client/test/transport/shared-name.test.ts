// An endpoint whose name resolves to several nodes, of which the first is unusable.
import dns from 'node:dns';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { platform } from 'node:os';
import { expect, test, vi } from 'vitest';
import { afterwards, connect, startNode } from '../support/harness.js';

const ADDRESSES = ['127.0.0.2', '127.0.0.1'].map((address) => ({ address, family: 4 }));

const { lookup: systemLookup } = dns;

/** Other hosts are left to the system, because the clock's server looks up its own address. */
const resolve = (host: string, ...rest: [options: unknown, callback: (...args: unknown[]) => void]): void =>
  host === 'all.test' ? process.nextTick(rest[1], null, ADDRESSES) : Reflect.apply(systemLookup, dns, [host, ...rest]);

// Other systems have only one loopback address.
test.skipIf(platform() !== 'linux').each(['has stopped', 'drops connections', 'is frozen'])(
  'connects to the second address of a name if the first node %s',
  async (fault) => {
    const node = await startNode();
    const port = Number(node.address.split(':')[1]);
    const sockets: Socket[] = [];
    const first = createServer((socket) => {
      sockets.push(socket.on('error', () => {}));
      if (fault === 'drops connections') socket.destroy();
    });
    await once(first.listen(port, '127.0.0.2'), 'listening');
    const stop = async () => {
      for (const socket of sockets) socket.destroy();
      await once(first.close(), 'close');
    };
    if (fault === 'has stopped') await stop();
    else afterwards(stop);

    const lookup = vi.spyOn(dns, 'lookup').mockImplementation(resolve as typeof dns.lookup);
    afterwards(async () => lookup.mockRestore());
    const client = await connect(node, { endpoints: `all.test:${port}`, connectTimeoutMs: 500, timeoutMs: 4_000 });
    await client.put('key', 'value');
    expect(node.keys).toEqual(['key']);
  },
);
