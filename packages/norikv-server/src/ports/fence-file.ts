import type { MetaFile } from './meta-file.js';

/** The file that exists while a node is fenced for a recovery (docs/formats/data-directory.md). */
export interface FenceFile extends MetaFile {
  /** Durable when it resolves. Does nothing if there is no file. */
  remove(): Promise<void>;
}
