// Preloaded into a process (node --require) to measure it from the inside. It answers one question per connection, on
// a Unix socket that is named by its process ID: "usage" or "census".
'use strict';
const { existsSync, readdirSync, rmSync } = require('node:fs');
const { createServer } = require('node:net');
const { setImmediate: nextTurn } = require('node:timers/promises');
const { getHeapCodeStatistics, setFlagsFromString } = require('node:v8');
const { runInNewContext } = require('node:vm');
const { isMainThread } = require('node:worker_threads');

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc');
setFlagsFromString('--no-expose-gc');

/** The second collection frees what the finalizers of the first have released. */
const collectGarbage = async () => {
  collect();
  await nextTurn();
  collect();
};

const usage = async () => {
  await collectGarbage();
  const { heapUsed, external, rss } = process.memoryUsage();
  const descriptors = readdirSync(existsSync('/proc/self/fd') ? '/proc/self/fd' : '/dev/fd').length;
  // V8 keeps compiling for hours under a light load, which would hide the growth of the data.
  const compiled = getHeapCodeStatistics();
  const code = compiled.code_and_metadata_size + compiled.bytecode_and_metadata_size;
  return { heap: heapUsed - code, code, buffers: external, rss, descriptors };
};

/**
 * Runs in the inspector, on an array of all objects. Entries are counted too, because they may be primitives: those
 * that a map or set has gained since its first census. Short-lived ones, such as samples of metrics, thus add no noise.
 */
function countByClass() {
  const { isMap, isSet, isProxy } = process.getBuiltinModule('node:util').types;
  const counts = new Map();
  const add = (name, count) => counts.set(name, (counts.get(name) ?? 0) + count);
  globalThis.noriFirstSizes ??= new WeakMap();
  const firstSizes = globalThis.noriFirstSizes;
  const growthOf = (kind, object) => {
    const size = Reflect.get(kind.prototype, 'size', object);
    if (!firstSizes.has(object)) firstSizes.set(object, size);
    return size - firstSizes.get(object);
  };
  const names = new Map();
  for (const object of this) {
    if (isProxy(object)) continue;
    const prototype = Object.getPrototypeOf(object);
    if (!names.has(prototype)) {
      names.set(prototype, Object.getOwnPropertyDescriptor(prototype, 'constructor')?.value?.name || 'Object');
    }
    // Closures count by their code, so that those which libraries create on first use do not add up to a leak.
    const code = typeof object === 'function' ? ` ${Function.prototype.toString.call(object).slice(0, 80)}` : '';
    add(names.get(prototype) + code, 1);
    if (isMap(object)) add('Map entry', growthOf(Map, object));
    else if (isSet(object)) add('Set entry', growthOf(Set, object));
    else if (prototype === AbortSignal.prototype) {
      // The sets of Node.js itself do not inherit from Object, so the inspector does not list them.
      for (const key of Object.getOwnPropertySymbols(object)) {
        if (isSet(object[key])) add('AbortSignal entry', growthOf(Set, object[key]));
      }
    }
  }
  return Object.fromEntries(counts);
}

/** The number of live objects of each class. It takes a fraction of the time and memory of a heap snapshot. */
const census = async () => {
  await collectGarbage();
  const session = new (require('node:inspector/promises').Session)();
  session.connect();
  try {
    const root = await session.post('Runtime.evaluate', { expression: 'Object.prototype' });
    const { objects } = await session.post('Runtime.queryObjects', { prototypeObjectId: root.result.objectId });
    const call = { objectId: objects.objectId, functionDeclaration: String(countByClass), returnByValue: true };
    const { result, exceptionDetails } = await session.post('Runtime.callFunctionOn', call);
    if (exceptionDetails !== undefined) throw new Error(`The census failed: ${result.description}`);
    return result.value;
  } finally {
    session.disconnect();
  }
};

if (isMainThread && process.env.NORI_TEST_PROBE_DIR !== undefined) {
  const answer = (socket) => async (question) => socket.end(JSON.stringify(await { usage, census }[question]()));
  const path = `${process.env.NORI_TEST_PROBE_DIR}/${process.pid}`;
  // `norikv start` may replace its process, which keeps the ID and loads this file again.
  rmSync(path, { force: true });
  createServer((socket) => socket.on('error', () => {}).once('data', answer(socket)))
    .listen(path)
    .unref();
}

module.exports = { census };
