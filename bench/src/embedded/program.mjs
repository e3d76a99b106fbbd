// A program with an embedded store: node program.mjs MODULE DIR STEP [CALLERS WARMUP_MS WINDOW_MS]. It imports nothing
// but the store, and prints its results when it exits.
const [module, dir, step, ...sizes] = process.argv.slice(2);
const [callers, warmupMs, windowMs] = sizes.map(Number);
const { openStore, openKv } = await import(module);

const KEYS = 1000;
const value = new Uint8Array(1024).map(() => Math.random() * 256);

const open = async () => {
  if (openStore) {
    const db = await openStore(dir);
    return { put: (key) => db.put(key, value), get: (key) => db.get(key), close: () => db.close() };
  }
  const kv = await openKv(`${dir}/kv.sqlite`);
  return { put: (key) => kv.set([key], value), get: (key) => kv.get([key]), close: () => kv.close() };
};

/** @type {(call: (key: string) => Promise<unknown>, durationMs: number) => Promise<number>} */
const rateOf = async (call, durationMs) => {
  const startMs = performance.now();
  let count = 0;
  const loop = async () => {
    while (performance.now() - startMs < durationMs) await call(`key:${(count++ * 7919) % KEYS}`);
  };
  await Promise.all(Array.from({ length: callers }, loop));
  return (1000 * count) / (performance.now() - startMs);
};

const store = await open();
const result = {};
if (step === 'start') await store.put('key');
else {
  const get = async (key) => {
    if ((await store.get(key)).value.length !== value.length) throw new Error(`${key} is wrong`);
  };
  for (let key = 0; key < KEYS; key++) await store.put(`key:${key}`);
  for (const [figure, call] of Object.entries({ putsPerSecond: store.put, getsPerSecond: get })) {
    await rateOf(call, warmupMs);
    result[figure] = await rateOf(call, windowMs);
  }
}
await store.close();
const { userCPUTime, systemCPUTime, maxRSS } = process.resourceUsage();
process.stdout.write(
  JSON.stringify({ ...result, cpuMs: (userCPUTime + systemCPUTime) / 1000, peakMib: maxRSS / 1024 }),
);
