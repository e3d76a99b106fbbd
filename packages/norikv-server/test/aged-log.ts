// Gives a crashed node the log that days of single writes would have left.
import { WalStorage, type WalStorageOptions } from 'nori-raft/wal-storage';

/** Appends at least `count` committed entries, by repeating the last entry of each data group. */
export const ageLog = async (options: Pick<WalStorageOptions, 'dir' | 'nodeId' | 'fs'>, count: number) => {
  const storage = await WalStorage.open({ ...options, random: Math.random, lock: false, pinnedBytesMax: 2 ** 30 });
  const groups = storage.storedGroups.flatMap(({ groupId }) => {
    const log = storage.log(groupId);
    const [last] = log.entries(log.lastIndex(), log.lastIndex() + 1, 1) ?? [];
    return groupId > 0 && last?.data.length ? [{ groupId, log, last }] : [];
  });
  for (let made = 0; made < count; made += 100 * groups.length) {
    const writes = groups.map(({ groupId, log, last }) => ({
      groupId,
      snapshot: undefined,
      hardState: { ...log.hardState, commit: log.lastIndex() + 100 },
      entries: Array.from({ length: 100 }, (_, i) => ({ ...last, index: log.lastIndex() + 1 + i })),
    }));
    await storage.write(writes);
    for (const { log } of groups) log.release!(log.lastIndex());
  }
  await storage.close();
};
