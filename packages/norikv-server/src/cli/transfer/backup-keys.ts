// The source of `norikv export --from`.
import { nodeFileSystem, systemClock } from 'nori-io';
import type { KeyRow } from '../../backup/key-row.js';
import { openDestination } from '../backup/destination.js';
import { parseAt, selectBackup } from '../backup/time.js';
import { withTempDir } from './temp-dir.js';

export interface BackupChoice {
  readonly from: string;
  readonly at: string | undefined;
  readonly tempDir: string;
}

async function* flatten(batches: AsyncIterable<readonly KeyRow[]>): AsyncGenerator<KeyRow> {
  for await (const rows of batches) yield* rows;
}

/** Runs `use` with the keys of a backup. */
export const withBackupKeys = async <T>(
  { from, at, tempDir }: BackupChoice,
  prefix: string,
  use: (keys: AsyncIterable<KeyRow>) => Promise<T>,
): Promise<T> => {
  if (at !== undefined) parseAt(at);
  const [{ Repository }, { readKeys }] = await Promise.all([
    import('../../backup/repository/repository.js'),
    import('../../backup/restore/read-keys.js'),
  ]);
  const repository = await Repository.open(await openDestination(from));
  const reader = await repository.read((await selectBackup(repository, at)).id);
  return withTempDir(tempDir, (dir) =>
    use(
      flatten(readKeys({ reader, prefix: Buffer.from(prefix), tempDir: dir, fs: nodeFileSystem, clock: systemClock })),
    ),
  );
};
