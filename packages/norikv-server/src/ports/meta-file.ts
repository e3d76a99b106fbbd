/** The file that holds the meta group's applied state. It has a few KiB plus the users, and is replaced atomically. */
export interface MetaFile {
  /** The last saved bytes, or undefined if there are none. @throws StartupError `DATA_CORRUPT` */
  load(): Promise<Uint8Array | undefined>;
  /**
   * Durable when it resolves; a crash leaves the old bytes or the new ones.
   * @throws NodeError `RESOURCE_EXHAUSTED` when the disk is full
   */
  save(bytes: Uint8Array): Promise<void>;
}
