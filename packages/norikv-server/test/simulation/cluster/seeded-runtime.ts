// Removes real time and randomness from the built-in modules of a simulation's thread. That covers every caller, also
// the released build and Node.js itself. Import it first, because some modules keep the functions that they find.
import crypto from 'node:crypto';
import { Server } from 'node:http';
import { performServerHandshake } from 'node:http2';
import { syncBuiltinESMExports } from 'node:module';
import { duplexPair } from 'node:stream';
import { Rng } from '../../../../nori-testkit/src/rng.js';
import { VirtualClock } from '../../../../nori-testkit/src/virtual-clock.js';

let clock: VirtualClock;
/** norikv-client uses `Math.random` for its backoff and its choice of nodes. */
let numbers: Rng;
/** IDs, salts and secrets. They have their own sequence, so that a further one does not change any choice. */
let secrets: Rng;

/** Call it before each run. Without arguments, it gives the modules that load next the same values in every thread. */
export const seedRuntime = (seed = 0, by = new VirtualClock()): void => {
  clock = by;
  numbers = new Rng(seed);
  secrets = new Rng(seed + 2 ** 52);
};
seedRuntime();

const fill = <View extends ArrayBufferView>(view: View, offset = 0, size = view.byteLength - offset): View => {
  new Uint8Array(view.buffer, view.byteOffset + offset, size).set(secrets.bytes(size));
  return view;
};

const randomUUID = (): string =>
  'xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx'.replaceAll('x', () => secrets.int(16).toString(16));

Math.random = () => numbers.next();
Object.assign(globalThis.crypto, { getRandomValues: fill, randomUUID });
Object.assign(crypto, {
  randomBytes: (size: number) => fill(Buffer.alloc(size)),
  randomFillSync: fill,
  randomInt: (...bounds: number[]) => {
    const [min, max] = bounds.length === 1 ? [0, ...bounds] : bounds;
    return min + Math.floor(secrets.next() * (max - min));
  },
  randomUUID,
});
syncBuiltinESMExports();

Date.now = () => clock.now();
Object.getPrototypeOf(performance).now = () => clock.monotonic();
// Node.js formats the `date` header with this, and caches the text for a real second.
Date.prototype.toUTCString = () => 'Wed, 01 Jan 2025 00:00:00 GMT';
// Node.js measures these limits of an HTTP/1.1 request in real time.
for (const name of ['headersTimeout', 'requestTimeout']) {
  Object.defineProperty(Server.prototype, name, { get: () => 0, set: () => {} });
}
// The default payload of an HTTP/2 ping is the real time. Only a session leads to the class that sends it.
const session = performServerHandshake(duplexPair()[0]);
const sessions = Object.getPrototypeOf(Object.getPrototypeOf(session));
const { ping } = sessions;
sessions.ping = function (...args: unknown[]) {
  return ping.apply(this, args.length === 1 ? [new Uint8Array(8), ...args] : args);
};
session.destroy();

// The garbage collector would choose when a forgotten snapshot or scan is closed.
Object.assign(FinalizationRegistry.prototype, { register: () => {} });
