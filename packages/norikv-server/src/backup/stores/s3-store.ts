import { BackupError } from '../backup-error.js';
import type { ObjectInfo, ObjectStore } from './object-store.js';
import { S3Client, type S3ClientOptions } from './s3-client.js';
import type { S3Settings } from './s3-settings.js';
import { parseListing } from './s3-xml.js';

const STATUS = { partial: 206, refused: 400, notFound: 404, exists: 412, beyondEnd: 416, notImplemented: 501 } as const;
const UPLOADS_MAX = 3;

export interface S3StoreOptions extends S3ClientOptions {
  /** Objects per page of a listing. Default: 1,000, the most that S3 returns. */
  readonly pageSize?: number;
}

/** An {@link ObjectStore} below a prefix of an S3 bucket. Objects are small enough to need no multipart uploads. */
export class S3Store implements ObjectStore {
  readonly location: string;
  readBytes = 0;
  readonly #client: S3Client;
  readonly #prefix: string;
  readonly #pageSize: number;

  constructor(settings: S3Settings, options: S3StoreOptions) {
    this.location = settings.location;
    this.#client = new S3Client(settings, options);
    this.#prefix = settings.prefix;
    this.#pageSize = options.pageSize ?? 1_000;
  }

  get isVersioned(): boolean {
    return this.#client.isVersioned;
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    for (let attempt = 1; attempt <= UPLOADS_MAX; attempt++) {
      const { headers } = await this.#client.send({ method: 'PUT', name, body: bytes });
      // S3 confirms an upload with an ETag. Without one, the response may be a proxy's.
      const stored = headers.etag === undefined ? await this.get(name) : bytes;
      if (stored !== undefined && Buffer.compare(stored, bytes) === 0) return;
    }
    const message = `Cannot write ${this.location}/${name}: the server accepts the upload, but does not store it.`;
    throw new BackupError('DESTINATION_UNAVAILABLE', message);
  }

  async create(name: string, bytes: Uint8Array): Promise<boolean> {
    // Some servers ignore `If-None-Match`, and some refuse it.
    const part = { offset: 0, bytes: bytes.length + 1 };
    let existing = await this.get(name, part);
    if (existing === undefined) {
      const headers = { 'if-none-match': '*' };
      const expected = [STATUS.exists, STATUS.notImplemented];
      const { status } = await this.#client.send({ method: 'PUT', name, body: bytes, headers, expected });
      if (status >= STATUS.refused && status !== STATUS.exists) await this.put(name, bytes);
      if (status !== STATUS.exists) return true;
      // An earlier attempt, whose response was lost, may have created it.
      existing = await this.get(name, part);
    }
    return existing !== undefined && Buffer.compare(existing, bytes) === 0;
  }

  async get(name: string, part?: { readonly offset: number; readonly bytes: number }): Promise<Uint8Array | undefined> {
    // A range cannot be empty.
    const headers = part && { range: `bytes=${part.offset}-${part.offset + Math.max(0, part.bytes - 1)}` };
    const expected = [STATUS.notFound, STATUS.beyondEnd];
    const response = await this.#client.send({ method: 'GET', name, headers: headers ?? {}, expected });
    const { status, body } = response;
    if (status === STATUS.notFound) return undefined;
    if (status === STATUS.beyondEnd) return new Uint8Array(0);
    this.readBytes += body.length;
    if (part === undefined) return body;
    // Some servers send a range with the status 200, and others the whole object.
    const range = response.headers['content-range'];
    if (range === undefined && status !== STATUS.partial) return body.subarray(part.offset, part.offset + part.bytes);
    if (range === undefined || Number(/^bytes[ =](\d+)-/i.exec(range)?.[1]) === part.offset)
      return body.subarray(0, part.bytes);
    const message = `Cannot read ${this.location}/${name}: the server has sent another range than the requested one.`;
    throw new BackupError('DESTINATION_UNAVAILABLE', message);
  }

  async *list(prefix: string): AsyncGenerator<ObjectInfo> {
    const query = { 'list-type': '2', prefix: `${this.#prefix}${prefix}`, 'max-keys': String(this.#pageSize) };
    let token: string | undefined;
    do {
      const continuation = token === undefined ? {} : { 'continuation-token': token };
      const { body } = await this.#client.send({ method: 'GET', query: { ...query, ...continuation } });
      const page = parseListing(body);
      if (page === undefined || (token !== undefined && page.continuationToken === token)) {
        throw new BackupError(
          'DESTINATION_UNAVAILABLE',
          `Cannot list ${this.location}: the response is not a valid S3 listing. Check AWS_ENDPOINT_URL.`,
        );
      }
      // Consoles create an empty object with a trailing slash for each folder.
      for (const { key, bytes } of page.objects) {
        if (key.startsWith(query.prefix) && !key.endsWith('/')) yield { name: key.slice(this.#prefix.length), bytes };
      }
      token = page.continuationToken;
    } while (token !== undefined);
  }

  async delete(name: string): Promise<void> {
    await this.#client.send({ method: 'DELETE', name, expected: [STATUS.notFound] });
  }

  /** An interrupted upload leaves nothing behind. */
  async removeLeftovers(): Promise<void> {}
}
