// Builds the scan index of an existing table on the current thread.
import type { FileSystem } from 'nori-io';
import { buildKeyFile, SSTableReader } from 'nori-sstable';
import { LsmError } from '../base/errors.js';
import { isDescribedBy, scanIndexName, tableName } from '../base/table-meta.js';
import type { KeyFileTask, TaskResult } from '../base/task.js';
import { wrongTableError } from '../table/open-table.js';
import { DutyCycle } from './pacing.js';
import type { TaskHost } from './run-task.js';

/** Replaces an existing scan index. Leaves none if it fails. */
export const runScanIndexTask = async (fs: FileSystem, task: KeyFileTask, host: TaskHost): Promise<TaskResult> => {
  const { dir, meta } = task;
  const { clock, pause } = host;
  const path = `${dir}/${tableName(meta.number)}`;
  const keyPath = `${dir}/${scanIndexName(meta.number)}`;
  const table = SSTableReader.openSync({ fs, path });
  try {
    if (!isDescribedBy(table.properties, meta)) throw wrongTableError(path);
    const dutyCycle = clock && new DutyCycle(Int32Array.of(task.dutyPercent), 0, clock);
    await fs.unlink(keyPath).catch(() => {});
    const steps = buildKeyFile({ fs, path: keyPath, table });
    for (;;) {
      if (Atomics.load(task.cancel, 0) !== 0) throw new LsmError('LSM_CANCELLED', 'The task was cancelled.');
      const dueMs = dutyCycle?.dueMs() ?? 0;
      if (dueMs > 0) {
        await clock!.wait(dueMs);
        continue;
      }
      const { done, value } = steps.next();
      if (done) return { tables: [], bytesRead: meta.fileBytes, bytesWritten: value };
      await pause?.();
    }
  } catch (error) {
    await fs.unlink(keyPath).catch(() => {});
    throw error;
  } finally {
    table.closeSync();
  }
};
