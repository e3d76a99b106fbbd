// The machine under a MultiCluster node: its clocks drift, its wall clock jumps, and it can be paused or suspended.
import type { DriverClock, PeerReceiver, PeerTransport } from 'nori-raft';
import type { VirtualClock } from 'nori-testkit';
import { NodeClock } from '../../sim/node-clock.js';

export class RestlessNode {
  #receiver: PeerReceiver | undefined;
  readonly clock: DriverClock;
  readonly #base: VirtualClock;
  readonly #node: NodeClock;
  #stopped = false;
  #waitingTimers: (() => void)[] = [];
  #waitingFrames: (() => void)[] = [];

  constructor(base: VirtualClock, rate: number) {
    this.#base = base;
    this.#node = new NodeClock(rate, base.monotonic(), base.now() - base.monotonic());
    const timer = (fn: () => void) => () => this.#run(this.#waitingTimers, fn);
    this.clock = {
      now: () => Math.floor(this.#node.monotonicMs(base.monotonic()) + this.#node.wallAheadMs(base.monotonic())),
      monotonic: () => this.#node.monotonicMs(base.monotonic()),
      setTimer: (delayMs, fn, options) => base.setTimer(this.#node.realMs(delayMs), timer(fn), options),
      nextTurn: (fn) => base.nextTurn(timer(fn)),
    };
  }

  /** Gives the node a hint that a peer has crashed. */
  suspect(peer: string): void {
    this.#run(this.#waitingFrames, () => this.#receiver?.onSuspect?.(peer, true));
  }

  /** Wraps a transport, so that incoming frames wait while the process is paused. */
  transport(transport: PeerTransport): PeerTransport {
    return {
      nodeId: transport.nodeId,
      start: (receiver) => {
        this.#receiver = receiver;
        return transport.start({
          onFrame: (from, lane, frame) => this.#run(this.#waitingFrames, () => receiver.onFrame(from, lane, frame)),
          onUnreachable: (peer) => this.#run(this.#waitingFrames, () => receiver.onUnreachable(peer)),
        });
      },
      send: (to, lane, frame) => transport.send(to, lane, frame),
      queuedBytes: (to, lane) => transport.queuedBytes(to, lane),
      close: () => transport.close(),
    };
  }

  get isStopped(): boolean {
    return this.#stopped;
  }

  /** Pauses the process. With `sleep`, suspends the machine, which also stops its monotonic clock. */
  stop({ sleep }: { readonly sleep: boolean }): void {
    this.#stopped = true;
    if (sleep) this.#node.suspend(this.#base.monotonic());
  }

  resume({ framesFirst }: { readonly framesFirst: boolean }): void {
    this.#stopped = false;
    this.#node.resume(this.#base.monotonic());
    const waiting = [this.#waitingFrames.splice(0), this.#waitingTimers.splice(0)];
    for (const run of (framesFirst ? waiting : waiting.reverse()).flat()) run();
  }

  /** Steps the wall clock, as an administrator or NTP does. */
  setWall(byMs: number): void {
    this.#node.setWallForward(byMs);
  }

  #run(waiting: (() => void)[], fn: () => void): void {
    if (this.#stopped) waiting.push(fn);
    else fn();
  }
}
