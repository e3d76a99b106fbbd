// Runs `norikv undo`: plans, asks, and applies.
import { randomUUID } from 'node:crypto';
import { systemClock } from 'nori-io';
import type { NoriClient } from 'norikv-client';
import { BackupError } from '../../backup/backup-error.js';
import { timeOf } from '../../backup/history/archive.js';
import { LogGapError } from '../../backup/history/log-tail.js';
import { UndoJournal } from '../../backup/repository/undo-journal.js';
import type { ForcedSets, UndoPlan } from '../../backup/undo/plan.js';
import { Remainder } from '../../backup/undo/remainder.js';
import type { Selection } from '../../backup/undo/selection.js';
import { writeCount } from '../../backup/undo/step.js';
import { unfinishedPlan } from '../../backup/undo/stored-plan.js';
import { asWord } from '../../config/text.js';
import { abortable, sleep } from '../../core/time/waiting.js';
import { formatTime } from '../backup/time.js';
import { type ClusterTime, readClusterTime } from '../cluster-time.js';
import { ask } from '../deploy/terminal.js';
import { CommandFailure, describeFailure, EXIT } from '../failure.js';
import { exitEarly, writeError, writeJson, writeOut } from '../output.js';
import { type SessionOptions, withClient } from '../session.js';
import { withOutcome } from '../transfer/outcome.js';
import { formatDuration } from '../units.js';
import { type UndoFlags, wildcardAdvice } from './flags.js';
import {
  type ArchiveSource,
  backupAdvice,
  formatBound,
  importAdvice,
  type OpenArchive,
  openSource,
  withArchive,
  withScratch,
} from './open-archive.js';
import { countsJson, countsText, keysText, planWarnings, printSteps, writersText } from './undo-report.js';
import { UndoWork } from './undo-work.js';
import {
  commandOf,
  describeTorn,
  howToAbandon,
  howToFinish,
  isRepeat,
  otherUndo,
  type StoredHeader,
  type StoredSelection,
  storedSelection,
  undoIncomplete,
  waysOut,
} from './unfinished-undo.js';

const SAMPLE_KEYS = 10;
const LATE_REQUEST_MS = 10_000;

export const runUndo = (flags: UndoFlags, session: SessionOptions): Promise<void> =>
  withClient(session, async (client) => {
    const [clusterId, { clock, expiryRefusal }] = await Promise.all([clusterIdOf(client), readClusterTime(session)]);
    const source = await openSource(flags, clock);
    const journal = await UndoJournal.open(source.destination.storeOf(clusterId), source.keys, randomUUID());
    await new UndoCommand({ flags, session, client, clusterId, source, journal, expiryRefusal }).run();
  });

interface Context extends Pick<ClusterTime, 'expiryRefusal'> {
  readonly flags: UndoFlags;
  readonly session: SessionOptions;
  readonly client: NoriClient;
  readonly clusterId: string;
  readonly source: ArchiveSource;
  readonly journal: UndoJournal;
}

class UndoCommand {
  readonly #context: Context;
  readonly #flags: UndoFlags;
  #stored: StoredHeader | undefined;
  #work: UndoWork | undefined;

  constructor(context: Context) {
    this.#context = context;
    this.#flags = context.flags;
  }

  async run(): Promise<void> {
    const flags = this.#flags;
    // Other commands exit with 0 when their output is cut off, as by `head`. Here that would pass for success.
    if (flags.yes) {
      process.stdout.prependListener('error', () => {
        writeError(describeFailure(this.#explained(new CommandFailure('OUTPUT_FAILED', 'Stdout was closed.'))).line);
        exitEarly(EXIT.failed);
      });
    }
    try {
      this.#stored = await unfinishedPlan<StoredSelection>(this.#context.journal);
    } catch (error) {
      if (flags.abandon && isUnreadable(error)) return this.#endPlan(undefined, error);
      throw isUnreadable(error) ? withOutcome(error, howToAbandon(flags)) : error;
    }
    const stored = this.#stored;
    if (stored !== undefined && !isRepeat(flags, stored)) throw otherUndo(flags, stored);
    if (stored === undefined && (flags.goBack || flags.abandon)) {
      throw new CommandFailure(
        'NO_UNFINISHED_UNDO',
        'No undo is unfinished. To take back one that has ended, back up, and undo the client that `norikv history` shows for it.',
      );
    }
    if (flags.goBack || flags.abandon) {
      writeError(`Waiting ${formatDuration(LATE_REQUEST_MS)}, in case a request of the undo is still on its way.`);
      await sleep(systemClock, LATE_REQUEST_MS);
    }
    if (flags.abandon) return this.#abandon(stored!);
    const failure = await this.#withWork((work, archive) => this.#undo(work, archive)).catch((error) => {
      throw this.#explained(error);
    });
    if (failure !== undefined) throw failure;
  }

  #withWork<T>(use: (work: UndoWork, archive: OpenArchive) => Promise<T>): Promise<T> {
    const { source, clusterId } = this.#context;
    const flags = { ...this.#flags, ...this.#stored?.options };
    return withArchive(source, flags, clusterId, async (archive) => {
      archive.progress.update('Reading the writes since the latest backup');
      this.#work = await UndoWork.open({ ...this.#context, ...archive, prefix: Buffer.from(flags.prefix ?? '') });
      return use(this.#work, archive);
    });
  }

  /** Returns the failure to end with, if a set stays undone in part. */
  async #undo(work: UndoWork, archive: OpenArchive): Promise<CommandFailure | undefined> {
    const { period, progress, scratch } = archive;
    const flags = this.#flags;
    const { output } = this.#context.session;
    const since = formatBound(period.since);
    const until = formatBound(period.until);
    const forces = flags.partialTransactions ? 'all' : flags.finishTransactions ? 'torn' : 'none';
    let selection: Selection | undefined;
    if (this.#stored === undefined)
      selection = await this.#select(work, archive, forces, storedSelection(flags, since, until));
    else await work.resume(this.#stored, flags.goBack === true, forces);
    const { plan } = work;
    progress.end();
    await printSteps(plan.steps, output, flags.verbose ? undefined : SAMPLE_KEYS);
    await printSteps(plan.left, output);
    const options = `--since ${since} --until ${until}`;
    const heading =
      selection === undefined
        ? `${flags.goBack ? 'Going back from' : 'Continuing'} the undo of ${formatTime(this.#stored!.startedMs)}, with ${options}.\n`
        : writersText(selection, options);
    if (selection?.clients.size === 0)
      progress.note(`No write matches with ${options}.${wildcardAdvice(flags.prefix)}`);
    else if (output !== 'json') await writeOut(heading + keysText(plan.counts));
    for (const warning of planWarnings(plan, selection, flags.client)) progress.note(warning);

    const keyCount = writeCount(plan.counts);
    const { isRefused } = work;
    const hasWork = !isRefused && (keyCount > 0 || work.isStored);
    const question = `Change ${keyCount} key${keyCount === 1 ? '' : 's'}?`;
    const askOperator = (): Promise<boolean> => abortable(confirm(question), scratch.environment.signal);
    const applied = !isRefused && (flags.yes ?? (hasWork && (await work.cluster.following(askOperator))));
    if (applied) await this.#apply(work, archive);
    const { counts } = work.run ?? plan;
    const torn = new Map([...plan.torn, ...plan.forced]);
    const isTorn = torn.size > 0;
    if (output === 'json') {
      const clients = Object.fromEntries(selection?.clients ?? []);
      await writeJson({ applied, since, until, ...countsJson(counts), clients, ...tornJson(torn) });
    } else if (applied) await writeOut(`${isTorn ? 'INCOMPLETE' : 'OK'} ${countsText(counts)}\n`);
    else if (hasWork) await writeOut('This is only the plan: nothing was changed. Add --yes to apply it.\n');
    else if (!isTorn) await writeOut('There is nothing to undo.\n');
    if (!isTorn) return undefined;
    if (plan.torn.size === 0) {
      const next = applied ? 'The plan has ended.' : 'With --yes, the plan ends like that.';
      return undoIncomplete(`${describeTorn(torn, 'may be')}${next} Check and correct the keys that are left.`);
    }
    if (applied && !work.isStored)
      return undoIncomplete(`${describeTorn(plan.torn)}That was so before this undo. To finish, run it again.`);
    const rest = work.isStored ? waysOut(flags) : 'Nothing was changed.';
    const state = describeTorn(plan.torn, plan.counts.gap > 0 ? 'may be' : undefined);
    const lacksAdmin =
      plan.counts.gap > 0 && work.cluster.logsError !== undefined && !(work.cluster.logsError instanceof LogGapError);
    const next = lacksAdmin
      ? "Repeat the command with an admin's token, which can read the nodes' logs. Without one: "
      : '';
    return undoIncomplete(`${state}${next}${howToFinish(plan, applied, work.isStored)} ${rest}`);
  }

  async #select(
    work: UndoWork,
    { archive, period }: OpenArchive,
    forces: ForcedSets,
    options: StoredSelection,
  ): Promise<Selection> {
    const flags = this.#flags;
    const { beginsMs, gaps } = work.history;
    const { backup: first } = await archive.read(archive.backups[0]!.id);
    const refusal = (message: string): BackupError => new BackupError('ARCHIVE_GAP', message);
    if (beginsMs !== undefined) {
      throw refusal(
        `The period begins before the archive, so the keys' earlier values are unknown. To undo the writes that it has, use --since ${formatTime(beginsMs + 1)}.`,
      );
    }
    if (first.markedSinceMs === undefined) {
      throw refusal(
        `Backup ${first.id} is of release 0.6.0 or earlier, so the log after it may have undos without marks. Choose a later period. ${importAdvice(flags, first.id)}`,
      );
    }
    const includesLocks = flags.includeLocks === true;
    const selection = await work.select({ clients: options.client, forces, includesLocks }, options);
    const isTornSinceBackup = (this.#context.journal.tornMs ?? -1) >= archive.backups.at(-1)!.timeMs;
    if (selection.needsMarks || (isTornSinceBackup && work.cluster.logsError !== undefined)) {
      throw refusal(
        `Only the log since the latest backup shows whether an earlier undo has left a transaction undone in part. ${backupAdvice(flags)}`,
      );
    }
    if (selection.hiddenKeys === 0) return selection;
    const endMs = Math.max(...gaps.map(({ toMs }) => toMs));
    const later =
      endMs >= timeOf(period.since) && endMs < timeOf(period.until)
        ? `To undo only the later writes, use --since ${formatTime(endMs + 1)}. `
        : '';
    throw refusal(
      `A gap in the archive may hide writes of ${selection.hiddenKeys} of the keys. ${later}${importAdvice(flags, first.id)}`,
    );
  }

  async #apply(work: UndoWork, { progress }: OpenArchive): Promise<void> {
    const total = Math.max(1, writeCount(work.plan.counts));
    const describe = (): string => {
      const done = work.run === undefined ? 0 : writeCount(work.run.counts);
      return `${progress.bar(done / total)}Undone ${done} of ${total} keys`;
    };
    progress.update(describe);
    await work.apply(async (steps) => {
      if (steps.length === 0) return;
      progress.end();
      await printSteps(steps, this.#context.session.output);
      progress.update(describe);
    });
    progress.end();
  }

  /** Without the history, each set with a request in doubt counts as torn. */
  async #abandon(header: StoredHeader): Promise<void> {
    const { journal, source } = this.#context;
    let isRead = false;
    const abandonWith = async (
      work: UndoWork | undefined,
      { scratch }: Pick<OpenArchive, 'scratch'>,
    ): Promise<void> => {
      const remainder = await Remainder.of({ journal, header }, work?.history, scratch, {
        isBack: false,
        forces: 'none',
      });
      isRead = true;
      await this.#endPlan(remainder, undefined);
    };
    await this.#withWork(abandonWith)
      .catch((error: { readonly code?: unknown }) => {
        if (isRead || error.code === 'CANCELLED') throw error;
        return withScratch(source, (scratch) => abandonWith(undefined, { scratch }));
      })
      .catch((error: unknown) =>
        !isRead && isUnreadable(error) ? this.#endPlan(undefined, error) : Promise.reject(error),
      );
  }

  /** @param remainder undefined if `error` keeps the plan from being read */
  async #endPlan(remainder: Remainder | undefined, error: Error | undefined): Promise<void> {
    const { output } = this.#context.session;
    const isJson = output === 'json';
    const torn = remainder?.plan.torn;
    await printSteps(remainder?.plan.left ?? [], output);
    if (!isJson) for (const entry of torn ?? []) await writeOut(`${describeTorn(new Map([entry])).trim()}\n`);
    const abandoned = this.#flags.yes ?? (await confirm('Abandon the unfinished undo?'));
    if (abandoned) await this.#context.journal.end(torn?.size === 0 ? undefined : this.#context.source.clock.now());
    if (isJson) await writeJson({ abandoned, ...tornJson(torn) });
    else
      await writeOut(abandoned ? 'The plan is abandoned.\n' : 'Nothing was changed. Add --yes to abandon the plan.\n');
    if (error !== undefined)
      throw undoIncomplete(`${error.message} So it is unknown which transactions are undone in part.`);
    if (torn!.size > 0)
      throw undoIncomplete(
        `${describeTorn(torn)}Correct the keys, or run ${commandOf(this.#flags, this.#stored!, '--finish-transactions')}.`,
      );
  }

  #explained(error: unknown): unknown {
    const flags = this.#flags;
    const work = this.#work;
    const { code } = error as { readonly code?: unknown };
    const lacksLogs = code === 'COMPACTED' || error instanceof LogGapError;
    const cause = lacksLogs
      ? new BackupError(
          'ARCHIVE_GAP',
          `The nodes' logs do not reach back to the latest backup, so later writes are unknown. ${backupAdvice(flags)}`,
        )
      : error;
    if (code === 'DESTINATION_DENIED' && work !== undefined)
      withOutcome(cause, 'An undo stores its plan there, so it needs write access.');
    if (work?.run === undefined || !work.isStored)
      return withOutcome(
        cause,
        this.#stored === undefined ? 'Nothing was changed.' : `The undo stays unfinished. ${waysOut(flags)}`,
      );
    const repeat = lacksLogs ? '' : 'To continue, repeat the command. ';
    return withOutcome(
      cause,
      `So far: ${countsText(work.run.counts)}. ${describeTorn(work.plan.torn, 'may be')}${repeat}${code === 'UNDO_CONFLICT' ? '' : waysOut(flags)}`.trimEnd(),
    );
  }
}

const isUnreadable = (error: unknown): error is BackupError =>
  error instanceof BackupError && ['KEY_MISSING', 'BACKUP_UNENCRYPTED', 'BACKUP_CORRUPT'].includes(error.code);

const tornJson = (torn: UndoPlan['torn'] | undefined): object => (torn?.size ? { incomplete: [...torn.keys()] } : {});

const clusterIdOf = async (client: NoriClient): Promise<string> => {
  for await (const { clusterId } of client.watchCluster()) return clusterId;
  throw new CommandFailure('UNAVAILABLE', 'The cluster has not reported its ID.');
};

const confirm = async (question: string): Promise<boolean> =>
  /^y(es)?$/.test(asWord((await ask(`${question} [y/N] `)) ?? ''));
