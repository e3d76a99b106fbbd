// Runs `norikv undo`: plans, asks, and applies.
import type { NoriClient } from 'norikv-client';
import { BackupError } from '../../backup/backup-error.js';
import { UndoRun } from '../../backup/undo/apply.js';
import { UndoPlan } from '../../backup/undo/plan.js';
import { writeCount } from '../../backup/undo/step.js';
import { asWord } from '../../config/text.js';
import { abortable } from '../../core/time/waiting.js';
import { formatTime } from '../backup/time.js';
import { ask } from '../deploy/terminal.js';
import { CommandFailure, describeFailure, EXIT } from '../failure.js';
import { exitEarly, writeError, writeJson, writeOut } from '../output.js';
import { type SessionOptions, withClient } from '../session.js';
import { withOutcome } from '../transfer/outcome.js';
import { type UndoFlags, wildcardAdvice } from './flags.js';
import { LiveCluster } from './live-cluster.js';
import { backupAdvice, formatBound, type OpenArchive, withArchive } from './open-archive.js';
import { describeTorn, foreignUndo, tornJson, undoIncomplete } from './torn-report.js';
import { countsJson, countsText, planText, planWarnings, printSteps } from './undo-report.js';

const SAMPLE_KEYS = 10;
const UNSEEN_DELETES =
  'If an application has deleted an absent key after the latest backup, the plan restores it. So it does if a wider undo has found the key absent since.';
const UNSEEN_UNDOS =
  "Without an admin's token, this command cannot see an undo with another selection that was interrupted after the latest backup. If there was one, the transactions that are left may be undone in part.";

export const runUndo = (flags: UndoFlags, session: SessionOptions): Promise<void> =>
  withClient(session, (client) => new UndoCommand(flags, session, client).run());

type Choices = { readonly [Name in keyof UndoFlags]?: UndoFlags[Name] | undefined };

interface Prepared {
  readonly plan: UndoPlan;
  readonly cluster: LiveCluster;
  /** Whether the history has the clients of the writes after the latest backup. */
  readonly hasLogs: boolean;
}

class UndoCommand {
  readonly #flags: UndoFlags;
  readonly #session: SessionOptions;
  readonly #client: NoriClient;
  /** The options that select the same period again. An age or `latest` would not. */
  #period = '';
  #run: UndoRun | undefined;
  #torn: UndoPlan['torn'] = new Map();
  #failure: CommandFailure | undefined;

  constructor(flags: UndoFlags, session: SessionOptions, client: NoriClient) {
    this.#flags = flags;
    this.#session = session;
    this.#client = client;
  }

  async run(): Promise<void> {
    // Other commands exit with 0 when their output is cut off, as by `head`. Here that would pass for success.
    if (this.#flags.yes) {
      process.stdout.prependListener('error', () => {
        writeError(describeFailure(this.#explained(new CommandFailure('OUTPUT_FAILED', 'Stdout was closed.'))).line);
        exitEarly(EXIT.failed);
      });
    }
    try {
      await withArchive(this.#flags, await clusterIdOf(this.#client), (archive) => this.#undo(archive));
    } catch (error) {
      throw this.#explained(error);
    }
    if (this.#failure !== undefined) throw this.#failure;
  }

  async #undo(archive: OpenArchive): Promise<void> {
    const { period, progress, scratch } = archive;
    const flags = this.#flags;
    const { output } = this.#session;
    const since = formatBound(period.since);
    const until = formatBound(period.until);
    this.#period = `--since ${since} --until ${until}`;
    const { plan, cluster, hasLogs } = await this.#plan(archive, flags);
    if (plan.selectsUnfinishedUndo && !hasLogs) {
      throw new BackupError(
        'ARCHIVE_GAP',
        `The selected undo was unfinished at the latest backup, and only the nodes' logs show whether it has gone on. Use an admin's token. ${backupAdvice(flags)}`,
      );
    }
    this.#torn = plan.torn;
    const wasTorn = plan.torn.size > 0;
    progress.end();
    await printSteps(plan.steps, output, flags.verbose ? undefined : SAMPLE_KEYS);
    await printSteps(plan.left, output);
    if (plan.clients.size === 0) progress.note(`No write matches with ${this.#period}.${wildcardAdvice(flags.prefix)}`);
    else if (output !== 'json') await writeOut(planText(plan, this.#period));
    for (const warning of planWarnings(plan, flags.client)) progress.note(warning);
    if (!hasLogs && plan.restoresDeletedKeys) progress.note(`WARNING: ${UNSEEN_DELETES} ${backupAdvice(flags)}`);
    if (!hasLogs && plan.leavesTxns) progress.note(`WARNING: ${UNSEEN_UNDOS} ${backupAdvice(flags)}`);

    const keyCount = writeCount(plan.counts);
    if (keyCount > 0 && plan.foreignUndoMs !== undefined) throw foreignUndo(plan.foreignUndoMs);
    const askOperator = (): Promise<boolean> => abortable(confirm(keyCount), scratch.environment.signal);
    const applied = flags.yes ?? (keyCount > 0 && (await cluster.following(scratch, askOperator)));
    if (applied) await this.#apply(archive, plan, cluster);
    const { counts } = this.#run ?? plan;
    // Another command may have redone the first keys of a set while this one wrote the last.
    const mayOverlap = (wasTorn || plan.setIds.size > 0) && !flags.partialTransactions && plan.forced.size === 0;
    // Without the logs, a new plan would not know this run's writes.
    const isTornByRun = !hasLogs && plan.torn.size > 0;
    const outcome =
      this.#run !== undefined && !isTornByRun && (this.#run.hasLeftLargeSet || mayOverlap)
        ? await this.#plan(archive, { ...flags, partialTransactions: undefined, finishTransactions: undefined })
        : { plan, hasLogs };
    progress.end();
    const { torn } = outcome.plan;
    const isTorn = torn.size > 0;
    if (isTorn) this.#failure = undoIncomplete(outcome.plan, { flags, hasLogs: outcome.hasLogs });
    if (output === 'json') {
      const clients = Object.fromEntries(plan.clients);
      await writeJson({ applied, since, until, ...countsJson(counts), clients, ...tornJson(torn) });
    } else if (applied) await writeOut(`${isTorn ? 'INCOMPLETE' : 'OK'} ${countsText(counts)}\n`);
    else if (keyCount > 0 || !isTorn)
      await writeOut(
        keyCount === 0
          ? 'There is nothing to undo.\n'
          : 'This is only the plan: nothing was changed. Add --yes to apply it.\n',
      );
  }

  async #plan(opened: OpenArchive, flags: Choices): Promise<Prepared> {
    const { readHistory, scratch, progress } = opened;
    const { client: clients = [], partialTransactions = false, includeLocks = false, allowGaps } = flags;
    const prefix = Buffer.from(this.#flags.prefix ?? '');
    progress.update('Reading the writes since the latest backup');
    const connection = { client: this.#client, session: this.#session, scratch };
    const { archive, cluster } = await LiveCluster.attach(opened.archive, prefix, connection);
    const history = await cluster.following(scratch, () =>
      readHistory({ prefix, isKey: false, hasValues: true }, archive),
    );
    if (history.beginsMs !== undefined && !allowGaps) {
      throw new BackupError(
        'ARCHIVE_GAP',
        `The period begins before the archive, so the keys' earlier values are unknown. To undo the writes that it has, use --since ${formatTime(history.beginsMs + 1)}.`,
      );
    }
    const hasLogs = archive !== opened.archive;
    for await (const changes of cluster.catchUp()) {
      scratch.environment.signal?.throwIfAborted();
      for (const change of changes) history.addLater(change);
    }
    const plan = await cluster.following(scratch, () =>
      UndoPlan.make(history, scratch, {
        clients,
        splitsTxns: partialTransactions,
        finishesTxns: flags.finishTransactions === true,
        includesLocks: includeLocks,
        isAfterRun: this.#run !== undefined,
        lacksLogs: !hasLogs,
      }),
    );
    if (plan.guessedKeys === 0 || allowGaps) return { plan, cluster, hasLogs };
    throw new BackupError(
      'ARCHIVE_GAP',
      `A gap in the archive may hide writes of ${plan.guessedKeys} of the keys. With --allow-gaps, the plan assumes that ` +
        'the gap has no transaction and no part of an undo, and that no absent key was written and deleted again in it. It leaves the keys whose change in the gap may be outside the selection.',
    );
  }

  async #apply({ scratch, progress }: OpenArchive, plan: UndoPlan, cluster: LiveCluster): Promise<void> {
    const total = writeCount(plan.counts);
    if (total === 0) return;
    const describe = (): string => {
      const done = writeCount(run.counts);
      return `${progress.bar(done / total)}Undone ${done} of ${total} keys`;
    };
    const run: UndoRun = new UndoRun(plan, cluster, scratch, async (steps) => {
      if (steps.length === 0) return;
      progress.end();
      await printSteps(steps, this.#session.output);
      progress.update(describe);
    });
    this.#run = run;
    progress.update(describe);
    await run.run();
    progress.end();
  }

  #explained(error: unknown): unknown {
    const cause =
      (error as { readonly code?: unknown }).code === 'COMPACTED'
        ? new BackupError(
            'ARCHIVE_GAP',
            `The nodes' logs do not reach back to the latest backup, so later writes are unknown. ${backupAdvice(this.#flags)}`,
          )
        : error;
    if (this.#run === undefined) return withOutcome(cause, 'Nothing was changed.');
    return withOutcome(
      cause,
      `So far: ${countsText(this.#run.counts)}. ${describeTorn(this.#torn)}To continue, repeat the command with ${this.#period}.`,
    );
  }
}

const clusterIdOf = async (client: NoriClient): Promise<string> => {
  for await (const { clusterId } of client.watchCluster()) return clusterId;
  throw new CommandFailure('UNAVAILABLE', 'The cluster has not reported its ID.');
};

const confirm = async (keyCount: number): Promise<boolean> =>
  /^y(es)?$/.test(asWord((await ask(`Change ${keyCount} key${keyCount === 1 ? '' : 's'}? [y/N] `)) ?? ''));
