import { type ChildProcess, spawn } from 'node:child_process';
import { constants } from 'node:os';
import { ExitStatus } from '../failure.js';
import { isHangupIgnored } from '../hangup.js';
import { findProcess } from './process-table.js';

const IS_WINDOWS = process.platform === 'win32';
const STOP_SIGNALS: readonly NodeJS.Signals[] = ['SIGTERM', 'SIGINT', IS_WINDOWS ? 'SIGBREAK' : 'SIGQUIT', 'SIGHUP'];
export const RELAYED_SIGNALS: readonly NodeJS.Signals[] = [...STOP_SIGNALS, 'SIGUSR1', 'SIGUSR2'];

/** The exit code with which shells report a signal. */
export const signalStatus = (signal: NodeJS.Signals): number => 128 + constants.signals[signal];

/** Starts an idle process in this process group. The result ends it, and returns the signal that has killed it. */
const startWitness = (): (() => Promise<NodeJS.Signals | null>) => {
  const witness = spawn('/bin/sh', ['-c', 'ulimit -c 0; read line'], { stdio: ['pipe', 'ignore', 'ignore'] });
  const ended = new Promise<NodeJS.Signals | null>((resolve) => {
    witness.on('exit', (_, signal) => resolve(signal)).on('error', () => resolve(null));
  });
  return () => {
    witness.stdin?.destroy();
    return ended;
  };
};

/**
 * Handles signals from construction until the process ends. Before the command starts, they end the wait. Afterwards,
 * each reaches the command once.
 *
 * The command shares this process group, so it has already received a signal that was sent to the group, as Ctrl-C is.
 * Node.js does not say where a signal was sent. A *witness* process in the group does, by dying of it. On Windows, all
 * signals come from the console and reach the command too, so none is relayed.
 */
export class SignalRelay {
  readonly isHangupIgnored: boolean = isHangupIgnored(process.env);
  /** Whether a signal has asked the command to end. */
  isStopRequested = false;
  /** This process group, if it has received SIGTERM as a whole. */
  terminatedGroup: number | undefined;
  readonly #interruption = new AbortController();
  /** Aborted by a signal before the command starts, with an `ExitStatus`. */
  readonly interrupted: AbortSignal = this.#interruption.signal;
  #child: ChildProcess | undefined;
  #askWitness: ReturnType<typeof startWitness> | undefined;
  #relayed: Promise<void> = Promise.resolve();

  constructor() {
    for (const signal of RELAYED_SIGNALS) process.on(signal, () => this.#receive(signal));
  }

  /** Starts the command, and relays signals to it. */
  start(spawnChild: () => ChildProcess): ChildProcess {
    if (!IS_WINDOWS) this.#askWitness = startWitness();
    this.#child = spawnChild();
    return this.#child;
  }

  /** Ends the witness. Resolves when the fields reflect all signals so far. */
  async finish(): Promise<void> {
    const ask = this.#askWitness;
    this.#askWitness = undefined;
    await Promise.all([ask?.(), this.#relayed]);
  }

  #receive(signal: NodeJS.Signals): void {
    if (signal === 'SIGHUP' && this.isHangupIgnored) return;
    this.isStopRequested ||= STOP_SIGNALS.includes(signal);
    const child = this.#child;
    if (child?.pid === undefined) this.#interruption.abort(new ExitStatus(signalStatus(signal)));
    else if (this.#askWitness !== undefined) {
      const ask = this.#askWitness;
      this.#askWitness = startWitness();
      this.#relayed = this.#relayed.then(async () => this.#relay(child, signal, (await ask()) === signal));
    }
  }

  #relay(child: ChildProcess, signal: NodeJS.Signals, wasSentToGroup: boolean): void {
    const group = wasSentToGroup ? findProcess(process.pid)?.group : undefined;
    if (signal === 'SIGTERM') this.terminatedGroup ??= group;
    if (group === undefined || findProcess(child.pid!)?.group !== group) child.kill(signal);
  }
}
