// Progress of a long command, on stderr: one updating line on a terminal, and otherwise a plain line now and then.
import { type Clock, systemClock, type TimerHandle } from 'nori-io';
import { escapeControls } from '../../domain/display-text.js';
import { formatBytes } from '../units.js';

const TERMINAL_INTERVAL_MS = 200;
const PLAIN_INTERVAL_MS = 5000;
const BAR_WIDTH = 10;
const ERASE_LINE = '\r\x1b[K';

interface Output {
  readonly isTTY?: boolean;
  readonly columns?: number;
  write(text: string): unknown;
}

/** Replaces control characters, which a message from another machine could use to drive the terminal. */
export const printable = (text: string): string => text.replace(/\p{Cc}+/gu, ' ');

/** A timer prints the latest text, so a command that finishes quickly prints no progress at all. */
export class ProgressLine {
  readonly #output: Output;
  readonly #clock: Clock;
  readonly #isTerminal: boolean;
  #text: string | (() => string) = '';
  #printed = '';
  #timer: TimerHandle | undefined;

  constructor(output: Output = process.stderr, clock: Clock = systemClock, env: NodeJS.ProcessEnv = process.env) {
    this.#output = output;
    this.#clock = clock;
    this.#isTerminal = output.isTTY === true && env.TERM !== 'dumb';
  }

  /** A function is called only when the line is printed. */
  update(text: string | (() => string)): void {
    this.#text = text;
    if (this.#timer === undefined) this.#schedule();
  }

  /** A bar and a space for the text of a terminal, and otherwise nothing. @param share from 0 to 1 */
  bar(share: number): string {
    return this.#isTerminal
      ? `[${'#'.repeat(Math.floor(BAR_WIDTH * Math.min(1, share))).padEnd(BAR_WIDTH, '-')}] `
      : '';
  }

  /** Prints a line that stays. */
  note(text: string): void {
    this.#erase();
    this.#output.write(`${this.#printable(text)}\n`);
  }

  /** Removes the line from a terminal, and prints nothing until the next `update`. */
  end(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#erase();
  }

  #printable(text: string): string {
    return this.#output.isTTY ? escapeControls(printable(text)) : printable(text);
  }

  #schedule(): void {
    const intervalMs = this.#isTerminal ? TERMINAL_INTERVAL_MS : PLAIN_INTERVAL_MS;
    this.#timer = this.#clock.setTimer(intervalMs, () => this.#print(), { unref: true });
  }

  #print(): void {
    this.#schedule();
    const text = this.#printable(typeof this.#text === 'string' ? this.#text : this.#text());
    if (text === this.#printed) return;
    this.#printed = text;
    // A line that wraps could not be erased.
    this.#output.write(this.#isTerminal ? ERASE_LINE + text.slice(0, (this.#output.columns || 80) - 1) : `${text}\n`);
  }

  #erase(): void {
    if (this.#isTerminal && this.#printed !== '') this.#output.write(ERASE_LINE);
    this.#printed = '';
  }
}

/** `1.2 GiB of 3.0 GiB (40%), 31.9 MiB/s`. The total may be an estimate, and is left out once it is exceeded. */
export const describeTransfer = (doneBytes: number, totalBytes: number | undefined, elapsedMs: number): string => {
  const share =
    totalBytes !== undefined && totalBytes > doneBytes
      ? ` of ${formatBytes(totalBytes)} (${Math.floor((100 * doneBytes) / totalBytes)}%)`
      : '';
  return `${formatBytes(doneBytes)}${share}, ${formatBytes(Math.round((1000 * doneBytes) / Math.max(1, elapsedMs)))}/s`;
};
