/** What file managers, file systems and NAS devices leave in the directories that they touch. */
const LITTER = new RegExp(
  '^(\\.DS_Store|\\._.*|\\.Spotlight-V100|\\.fseventsd|\\.TemporaryItems|\\.Trash(es|-\\d+)|\\.directory|' +
    'lost\\+found|\\.snapshots?|\\.zfs|\\.nfs[0-9a-f]+|@eaDir|#recycle|' +
    'Thumbs\\.db|desktop\\.ini|\\$RECYCLE\\.BIN|System Volume Information)$',
  'i',
);

/** Whether an operating system, and not a user, created this path or one of its directories. */
export const isLitter = (path: string): boolean => path.split('/').some((part) => LITTER.test(part));
