// How many table files the databases of this process keep open together, unless they have a bound of their own (`maxOpenFiles`).
import { nodeFileSystem } from 'nori-io';
import { OpenFiles } from './file-cache.js';

const LIMITS = '/proc/self/limits';
/** That of Windows; macOS allows more. */
const LIMIT_ELSEWHERE = 8192;
/** What Node, its threads, the log and background work have open. */
const OTHERS = 64;
const TABLES_MIN = 8;

let shared: OpenFiles | undefined;

/** The bound that all databases share which have none of their own. */
export const processFiles = (): OpenFiles => (shared ??= new OpenFiles(tablesFor(readLimits())));

/** Half of what is left is the application's. @param limits the text of /proc/self/limits; undefined: there is none */
export const tablesFor = (limits: string | undefined): number => {
  const soft = /^Max open files +(\d+|unlimited) /m.exec(limits ?? '')?.[1];
  if (soft === 'unlimited') return Number.POSITIVE_INFINITY;
  const limit = soft === undefined ? LIMIT_ELSEWHERE : Number(soft);
  return Math.max(TABLES_MIN, Math.floor((limit - OTHERS) / 2));
};

/** Node has raised the limit as far as it may by the time this runs. */
const readLimits = (): string | undefined => {
  try {
    const file = nodeFileSystem.openSync(LIMITS, 'read');
    try {
      const bytes = new Uint8Array(4096);
      return new TextDecoder().decode(bytes.subarray(0, file.readSync(bytes, 0)));
    } finally {
      file.closeSync();
    }
  } catch {
    return undefined;
  }
};
