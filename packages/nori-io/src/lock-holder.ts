/** The process that holds a lock, as recorded in the lock file. */
export interface LockHolder {
  readonly pid: number;
  readonly hostname: string;
  /** The name of the holder's program, without its directory and arguments. */
  readonly command: string;
  readonly sinceMs: number;
  /** True if the holder is this process, as when a module that opens a database is loaded twice. Absent if unknown. */
  readonly isOwn?: boolean;
}
