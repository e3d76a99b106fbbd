// Node.js clients behind a common interface. Gets resolve to undefined or null for a missing key. `keyForm` converts a
// key to the type that the client handles fastest.
import { Redis } from 'ioredis';
import { connectClient } from './client.mjs';

const connectNori = async ({ endpoints, root }) => {
  const client = await connectClient(endpoints, root);
  return {
    keyForm: (text) => new TextEncoder().encode(text),
    put: (key, value) => client.put(key, value),
    get: (key) => client.get(key),
    'get-lease': (key) => client.get(key, { consistency: 'lease' }),
    'get-linearizable': (key) => client.get(key, { consistency: 'linearizable' }),
    'get-stale': (key) => client.get(key, { consistency: 'stale_ok' }),
    'scan-50': async (key) => {
      let last;
      for await (const entry of client.scan({ gte: key, limit: 50 })) last = entry;
      return last;
    },
    close: () => client.close(),
  };
};

const connectRedis = async ({ endpoints }) => {
  const [host, port] = endpoints[0].split(':');
  const client = new Redis({ host, port: Number(port), enableAutoPipelining: true });
  await client.ping();
  return {
    keyForm: String,
    put: (key, value) => client.set(key, value),
    get: (key) => client.getBuffer(key),
    close: () => client.disconnect(),
  };
};

export const DRIVERS = { nori: connectNori, redis: connectRedis };
