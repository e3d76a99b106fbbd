// A process with many real clients. It takes a JSON job as its argument and prints `{}` when all are connected. For
// each line of input, it cuts all their connections at once, and prints how long they took to be served again.
import { once } from 'node:events';
import { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { NoriClient } from 'norikv-client';
import { loadKeyHasher } from 'norikv-protocol';
import { keyAt } from '../cluster/keys.mjs';

const CONNECTING_AT_ONCE = 16;
const TIMEOUT_MS = 120_000;

const { clients: count, nodesPerClient, options } = JSON.parse(process.argv[2]);
const tell = (message) => process.stdout.write(`${JSON.stringify(message)}\n`);

// The SDK does not expose its sockets, so they are recorded as they are opened.
const sockets = new Set();
let dials = 0;
const { connect } = Socket.prototype;
Socket.prototype.connect = function (...args) {
  dials++;
  sockets.add(this);
  this.once('close', () => sockets.delete(this));
  return Reflect.apply(connect, this, args);
};

/** For each endpoint, a key that it leads. Reading that key needs a connection to no other node. */
const keysByEndpoint = async () => {
  const client = await NoriClient.connect(options);
  const { value: view } = await client.watchCluster().next();
  await client.close();
  const hasher = await loadKeyHasher();
  const leaderOf = (key) => view.stores[view.shardLeaders[hasher.shardOf(Buffer.from(key), view.shardCount)]]?.address;
  const keys = Array.from({ length: view.shardCount }, (_, index) => keyAt(index));
  return options.endpoints.map((address) => keys.find((key) => leaderOf(key) === address));
};

const keys = await keysByEndpoint();
const readers = [];
let next = 0;
const connectClients = async () => {
  for (let at = next++; at < count; at = next++) {
    const nodes = Array.from({ length: nodesPerClient }, (_, i) => (at + i) % keys.length);
    const endpoints = nodes.map((node) => options.endpoints[node]);
    const client = await NoriClient.connect({ ...options, endpoints, timeoutMs: TIMEOUT_MS });
    const read = () => Promise.all(nodes.map((node) => client.get(keys[node])));
    await read();
    readers.push(read);
  }
};
await Promise.all(Array.from({ length: CONNECTING_AT_ONCE }, connectClients));
tell({});

for await (const _ of createInterface({ input: process.stdin })) {
  const cut = [...sockets];
  const [startMs, dialsBefore] = [performance.now(), dials];
  await Promise.all(cut.map((socket) => once(socket.destroy(), 'close')));
  await Promise.all(readers.map((read) => read()));
  const seconds = (performance.now() - startMs) / 1000;
  tell({ seconds, connections: cut.length, dials: dials - dialsBefore });
}
