// RFC 768 allows source port 0, to which no reply can be sent.

import { noopMeter } from 'nori-observe';
import { type Message, PacketCodec, resolveProtocol, SwimCore } from 'nori-swim';
import { expect, test } from 'vitest';
import { Driver } from '../src/node/driver.js';
import { Metrics } from '../src/node/metrics.js';
import { listen } from '../src/node/sockets.js';
import { StreamServer } from '../src/node/stream-server.js';

test('a ping from port 0 is dropped without crashing the process', async () => {
  const server = new StreamServer();
  const sockets = await listen({ host: '127.0.0.1', port: 0 }, (socket) => server.accept(socket));
  const protocol = resolveProtocol();
  const self = { id: 'a', address: `127.0.0.1:${sockets.port}`, boot: 1, incarnation: 1 };
  const core = new SwimCore(self, protocol, performance.now(), Math.random);
  const metrics = new Metrics(noopMeter, () => Date.now());
  const parts = { core, protocol, cluster: '', keyring: undefined, sockets, server, metrics, state: undefined };
  const driver = new Driver(parts);
  driver.start({ event: () => {}, joined: () => {}, joinFailed: () => {}, left: () => {} });
  const ping: Message = { type: 'ping', seq: 1, target: 'a', boot: 1, incarnation: 1, from: 'b' };
  const packet = Buffer.from(new PacketCodec('').encode([ping]));
  try {
    const from = { address: '127.0.0.1', family: 'IPv4', port: 0, size: packet.length } as const;
    expect(() => sockets.udp.emit('message', packet, from)).not.toThrow();
  } finally {
    driver.stop();
    await driver.close();
  }
});
