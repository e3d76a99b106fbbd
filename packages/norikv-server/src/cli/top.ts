// norikv top: a live terminal view of the cluster, from the same reports as the dashboard.
import { Command } from 'commander';
import { MergedEvents } from '../core/health/reports/merged-events.js';
import { SAMPLE_MS_MAX } from '../ports/activity.js';
import { callAnyEndpoint, viewOf } from './admin.js';
import { parseInteger } from './arguments.js';
import { framesOf, wholeFrame } from './cluster-frames.js';
import { isHandshakeFailure } from './connection.js';
import { CommandFailure, usageFailure } from './failure.js';
import { singleLine, writeJson, writeOut } from './output.js';
import { type SessionOptions, sessionOptions } from './session.js';
import { showKeys } from './top-keys.js';
import { topScreen } from './top-screen.js';

const RETRY_MS = 1000;
/** Keys that quit: q, Ctrl-C, Ctrl-D and Escape. */
const ENDS: ReadonlySet<string> = new Set(['q', 'Q', '\u0003', '\u0004', '\u001B']);
/** The screen size for a single printout. */
const WIDE = { columns: 200, rows: 100, hasColors: false };
const HIDE = '\u001B[?1049h\u001B[?25l';
const SHOW = '\u001B[?25h\u001B[?1049l';

interface TopFlags {
  readonly once?: true;
  readonly keys?: true;
  readonly seconds?: string;
}

export const topCommand = (): Command =>
  new Command('top')
    .description('Show a live view of the cluster (q quits), or its busiest keys')
    .option('--once', 'print once and exit; implied by -o json or when output is not a terminal')
    .option(
      '--keys',
      'sample the busiest keys and clients, conflicts, locks and holders, and print them once; needs an admin',
    )
    .option('--seconds <N>', 'with --keys: how long to sample, 1 to 60 (default: 10)')
    .action(async (flags: TopFlags, command: Command) => {
      if (flags.seconds !== undefined && !flags.keys) throw usageFailure('--seconds needs --keys');
      const seconds = parseInteger('--seconds', flags.seconds ?? '10', 1, SAMPLE_MS_MAX / 1000);
      const session = sessionOptions(command);
      const nodes = await httpAddresses(session);
      if (flags.keys) await showKeys(nodes, session, seconds);
      else if (flags.once || !process.stdout.isTTY || session.output === 'json') await showOnce(nodes, session);
      else await watch(nodes, session);
    });

/** The HTTP addresses of all members, according to the first endpoint that responds. */
const httpAddresses = (session: SessionOptions): Promise<string[]> =>
  callAnyEndpoint(session, async (endpoint) => {
    const addresses = [
      ...new Set((await viewOf(session, endpoint)).nodes.flatMap(({ httpAddress }) => httpAddress || [])),
    ];
    if (addresses.length > 0) return addresses;
    throw new CommandFailure('UNAVAILABLE', 'No node advertises an HTTP address.');
  });

const showOnce = async (nodes: readonly string[], session: SessionOptions): Promise<void> => {
  const { report } = await callAnyEndpoint({ endpoints: nodes }, async (address) => {
    const frame = await wholeFrame(session, address);
    if (frame !== undefined) return frame;
    throw new CommandFailure('UNAVAILABLE', `No node responds over HTTP. Tried ${nodes.join(', ')}.`);
  });
  if (session.output === 'json') await writeJson(report);
  else await writeOut(`${topScreen(report, new MergedEvents().take(report, true), WIDE).join('\n')}\n`);
};

const watch = async (nodes: string[], session: SessionOptions): Promise<void> => {
  const { stdin, stdout } = process;
  const hasColors = (process.env.NO_COLOR ?? '') === '';
  let draw = () => {};
  const ended = new Promise<void>((resolve) => {
    stdin.setRawMode?.(true);
    stdin.on('data', (keys) => {
      if (ENDS.has(String(keys))) resolve();
    });
    process.on('SIGTERM', () => resolve());
  });
  const show = (lines: readonly string[]): void => {
    // Overwrite each line and erase the rest. Clearing the screen first would flicker.
    stdout.write(`\u001B[H${lines.map((line) => `${line}\u001B[K`).join('\r\n')}\u001B[J`);
  };
  stdout.write(HIDE);
  stdout.on('resize', () => draw());
  const follow = async (): Promise<never> => {
    for (let at = 0; ; at = (at + 1) % nodes.length) {
      const incidents = new MergedEvents();
      let cause = '';
      try {
        for await (const frame of framesOf(session, nodes[at]!)) {
          const events = incidents.take(frame.report, frame.isWhole);
          const { nodes: known } = frame.report;
          nodes = [
            nodes[at]!,
            ...known.flatMap(({ httpAddress }) => (httpAddress === nodes[at] ? [] : httpAddress || [])),
          ];
          at = 0;
          draw = () => show(topScreen(frame.report, events, { columns: stdout.columns, rows: stdout.rows, hasColors }));
          draw();
        }
      } catch (error) {
        // Another node may have a valid certificate, but it would refuse the token too.
        if (!isHandshakeFailure(error)) throw error;
        cause = ` ${error.message}.`;
      }
      const notice = `${nodes[at]} is unreachable.${cause} Trying ${nodes[(at + 1) % nodes.length]}`;
      stdout.write(`\u001B[H${singleLine(notice)}\u001B[K`);
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS / nodes.length));
    }
  };
  try {
    await Promise.race([ended, follow()]);
  } finally {
    stdin.setRawMode?.(false);
    stdout.write(SHOW);
  }
};
