// The DEST argument of the backup commands: a directory, or s3://BUCKET/PREFIX.
import { fileURLToPath } from 'node:url';
import { readBoundedFile } from '../../adapters/process/bounded-input.js';
import type { ObjectStore } from '../../backup/stores/object-store.js';
import { decodeText, NOT_UTF8, shown, trimmed } from '../../config/text.js';
import { parsePath } from '../arguments.js';
import { usageFailure } from '../failure.js';

const CA_BYTES_MAX = 4 * 2 ** 20;
/** A URL, or a mistyped one such as `s3:/bucket` or `s3//bucket`, which would otherwise become a local directory. */
const URL_LIKE = /^(?:[a-z][a-z0-9+.-]+:\/|s3(?::|;|\/\/))/i;

/** Reads and creates nothing. The store refuses writes while the place is not a destination. @throws CommandFailure */
export const openDestination = async (text: string): Promise<ObjectStore> => guarded(await open(text));

/** Like {@link openDestination}, for a command that adds a backup: refuses a path inside a node's data directory. */
export const openDestinationToWrite = async (text: string): Promise<ObjectStore> =>
  guarded(await openNewDestination(text));

/** Like {@link openDestinationToWrite}, but its first write creates the place. Only for `norikv backup init`. */
export const openNewDestination = async (text: string): Promise<ObjectStore> =>
  open(text, (await import('./data-dir-check.js')).checkOutsideDataDir);

const guarded = async (store: ObjectStore): Promise<ObjectStore> =>
  new (await import('../../backup/repository/initialized-store.js')).InitializedStore(store);

const open = async (text: string, checkDir?: (dir: string) => Promise<void>): Promise<ObjectStore> => {
  const given = trimmed(text);
  if (/^s3:\/\//i.test(given)) return openS3(given);
  const isFileUrl = /^file:\/\/\//i.test(given);
  if ((URL_LIKE.test(given) && !isFileUrl) || given === '-') {
    // Show no more than the scheme, because the rest may contain credentials.
    const start = given === '-' ? given : `${URL_LIKE.exec(given)![0]}...`;
    throw usageFailure(`DEST: ${shown(start)} is not allowed; allowed: a directory or s3://BUCKET/PREFIX`);
  }
  const dir = parsePath('DEST', isFileUrl ? fileURLToPath(given) : text);
  await checkDir?.(dir);
  const [{ nodeFileSystem }, { DirectoryStore }, { repositoryOwner }] = await Promise.all([
    import('nori-io'),
    import('../../backup/stores/directory-store.js'),
    import('./ownership.js'),
  ]);
  return new DirectoryStore(nodeFileSystem, dir, await repositoryOwner(dir));
};

const openS3 = async (url: string): Promise<ObjectStore> => {
  const [{ systemClock }, { parseS3Settings }, { S3Store }] = await Promise.all([
    import('nori-io'),
    import('../../backup/stores/s3-settings.js'),
    import('../../backup/stores/s3-store.js'),
  ]);
  const settings = parseS3Settings(url, process.env);
  const ca = settings.caFile === undefined ? undefined : await readCa(parsePath('AWS_CA_BUNDLE', settings.caFile));
  return new S3Store(settings, { clock: systemClock, random: Math.random, ca });
};

const readCa = async (path: string): Promise<string> => {
  const bytes = await readBoundedFile(path, CA_BYTES_MAX).catch((error: Error) => {
    throw usageFailure(`AWS_CA_BUNDLE cannot be read: ${error.message}`);
  });
  if (bytes === undefined) throw usageFailure(`AWS_CA_BUNDLE: ${path} is larger than ${CA_BYTES_MAX / 2 ** 20} MiB`);
  const pem = decodeText(bytes);
  if (pem === undefined) throw usageFailure(`AWS_CA_BUNDLE: ${path} ${NOT_UTF8}`);
  if (!pem.includes('-----BEGIN CERTIFICATE-----')) throw usageFailure(`AWS_CA_BUNDLE: ${path} has no PEM certificate`);
  return pem;
};
