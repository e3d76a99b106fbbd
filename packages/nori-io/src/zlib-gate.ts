// Lets one thread keep another out of node:zlib before it terminates that thread.
//
// node:zlib creates a native stream and initializes it in two steps. If a worker is terminated between them, by
// `terminate()` or by the exit of the process, Node.js aborts with "close before init". That holds for deflate and
// zstd, in Node.js 26.10.

const OPEN = 0;
/** Set while the worker is in a call. */
const INSIDE = 1;
const CLOSED = 2;
/** Only a worker that died in a call, or is suspended, takes this long. */
const WAIT_MS_MAX = 10_000;

let own: Int32Array | undefined;

/** Makes the codecs of the calling worker pass through `gate`, one zeroed element in shared memory. */
export function useZlibGate(gate: Int32Array): void {
  own = gate;
}

/** Blocks until the worker of `gate` has left node:zlib. Its next call never returns, so terminate it afterwards. */
export function closeZlibGate(gate: Int32Array): void {
  Atomics.or(gate, 0, CLOSED);
  try {
    Atomics.wait(gate, 0, INSIDE | CLOSED, WAIT_MS_MAX);
  } catch {
    // The main thread of an Electron renderer may not wait.
  }
}

/** Runs a synchronous call of node:zlib. */
export function throughZlibGate<T>(call: () => T): T {
  const gate = own;
  if (gate === undefined) return call();
  while (Atomics.compareExchange(gate, 0, OPEN, INSIDE) !== OPEN) Atomics.wait(gate, 0, CLOSED);
  try {
    return call();
  } finally {
    if (Atomics.and(gate, 0, CLOSED) !== INSIDE) Atomics.notify(gate, 0);
  }
}
