// A node listens before it can respond, while it writes its state file and resolves its address. Early requests wait.
import { once } from 'node:events';
import { noopMeter } from 'nori-observe';
import { resolveProtocol, Swim, SwimCore } from 'nori-swim';
import { expect, test } from 'vitest';
import { Driver } from '../src/node/driver.js';
import { Metrics } from '../src/node/metrics.js';
import { listen } from '../src/node/sockets.js';
import { StreamServer } from '../src/node/stream-server.js';

test('a node can be joined as soon as it listens', async () => {
  const server = new StreamServer();
  const sockets = await listen({ host: '127.0.0.1', port: 0 }, (socket) => server.accept(socket));
  const address = `127.0.0.1:${sockets.port}`;
  await using b = await Swim.start({ id: 'b', bind: '127.0.0.1:0' });
  const joining = b.join([address]).catch((error: unknown) => error);
  await once(sockets.server, 'connection');
  await new Promise((resolve) => setTimeout(resolve, 50)); // let its request arrive

  const protocol = resolveProtocol();
  const core = new SwimCore({ id: 'a', address, boot: 1, incarnation: 1 }, protocol, performance.now(), Math.random);
  const metrics = new Metrics(noopMeter, () => Date.now());
  const parts = { core, protocol, cluster: '', keyring: undefined, sockets, server, metrics, state: undefined };
  const driver = new Driver(parts);
  driver.start({ event: () => {}, joined: () => {}, joinFailed: () => {}, left: () => {} });
  try {
    expect(await joining).toEqual({ contacted: [{ seed: address, id: 'a' }] });
  } finally {
    driver.stop();
    await driver.close();
  }
});
