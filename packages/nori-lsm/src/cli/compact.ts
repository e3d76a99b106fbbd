// nori-lsm compact: runs a full manual compaction.
import type { Command } from './command.js';
import { EXIT } from './failure.js';
import { openToWrite } from './open.js';
import { mib, Progress, writeOut } from './output.js';

const POLL_MS = 200;

export const compact: Command = {
  usage: 'DIR',
  summary: 'Flush and compact all tables to free the space of deleted and expired entries',
  help: [],
  options: {},
  positionals: ['DIR'],
  async run(args) {
    const db = await openToWrite(args.fs, args.positionals[0]!);
    const progress = new Progress();
    const poll = setInterval(() => {
      const { compactionWrittenBytes, tableBytes } = db.stats();
      progress.update(() => `written ${mib(compactionWrittenBytes)}, tables ${mib(tableBytes)}`);
    }, POLL_MS);
    try {
      await db.flush();
      const before = db.stats().tableBytes;
      await db.compact();
      progress.end();
      const { tableBytes, compactionWrittenBytes } = db.stats();
      const seconds = progress.seconds.toFixed(1);
      await writeOut(
        `tables ${mib(before)} before, ${mib(tableBytes)} after; ` +
          `${mib(compactionWrittenBytes)} written in ${seconds} s\n`,
      );
    } finally {
      clearInterval(poll);
      progress.end();
      await db.close();
    }
    return EXIT.done;
  },
};
