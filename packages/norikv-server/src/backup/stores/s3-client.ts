import { createHash } from 'node:crypto';
import * as http from 'node:http';
import * as https from 'node:https';
import { AwsV4Signer } from 'aws4fetch';
import type { Clock } from 'nori-io';
import { sleep } from '../../core/time/waiting.js';
import { asClause } from '../../domain/punctuation.js';
import { BackupError, type BackupErrorCode } from '../backup-error.js';
import { UnreadableError } from './object-store.js';
import type { S3Settings } from './s3-settings.js';
import { parseError } from './s3-xml.js';

/** With the backoff below, a request is retried for 25 to 50 s. */
const ATTEMPTS_MAX = 12;
/** Until the server has responded once, a failure is more likely a typing mistake than an outage. */
const FIRST_CONTACT_ATTEMPTS_MAX = 4;
const BACKOFF_MS = 100;
const BACKOFF_MAX_MS = 10_000;
/** How long a connection may transfer nothing. */
const IDLE_TIMEOUT_MS = 30_000;
/** Four times the largest object of a repository. */
const RESPONSE_BYTES_MAX = 64 * 1024 * 1024;
const MESSAGE_CHARS_MAX = 200;

/** Errors with a status below 500 that a retry can fix. */
const TRANSIENT = /^(RequestTimeout|BadDigest|IncompleteBody|OperationAborted|ConditionalRequestConflict)$/;
const FULL = /Quota|StorageFull|InsufficientStorage|CapExceeded/;
const UNTRUSTED = /CERT|UNABLE_TO_VERIFY/;
const CERTIFICATE_ADVICE: Readonly<Record<string, string>> = {
  ERR_TLS_CERT_ALTNAME_INVALID: 'In AWS_ENDPOINT_URL, use a name that the certificate has.',
  CERT_HAS_EXPIRED: "Renew the server's certificate, or correct this machine's clock.",
  CERT_NOT_YET_VALID: "Correct this machine's clock.",
};

export interface S3Request {
  readonly method: 'GET' | 'PUT' | 'DELETE';
  /** Below the repository's prefix. Undefined addresses the bucket. */
  readonly name?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** Statuses besides 2xx that are results rather than errors. A missing bucket is always an error. */
  readonly expected?: readonly number[];
}

export interface S3Response {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: Uint8Array;
}

export interface S3ClientOptions {
  readonly clock: Clock;
  /** Source of randomness in [0, 1). */
  readonly random: () => number;
  /** The contents of {@link S3Settings.caFile}. */
  readonly ca?: string | undefined;
  /** Default: 30 s. */
  readonly idleTimeoutMs?: number;
}

interface Failure {
  readonly code: BackupErrorCode;
  readonly why: string;
  readonly isTransient: boolean;
  /** Set if the failure concerns only this object. */
  readonly unreadable?: string;
}

/**
 * Sends signed requests to one bucket, and retries transient failures with exponential backoff. Each attempt is signed
 * again, because signatures expire. Redirects are not followed, so credentials reach only the configured endpoint.
 * `aws4fetch` signs them, because the AWS SDK takes 11 MiB in 26 packages.
 */
export class S3Client {
  readonly #settings: S3Settings;
  readonly #options: S3ClientOptions;
  readonly #transport: typeof http | typeof https;
  readonly #signingKeys = new Map<string, ArrayBuffer>();
  #hasResponded = false;
  /** Once the endpoint has served a request, a response that is not of S3 comes from a proxy in front of it. */
  #hasServed = false;
  /** Whether a response has shown that the bucket keeps versions. */
  isVersioned = false;

  constructor(settings: S3Settings, options: S3ClientOptions) {
    this.#settings = settings;
    this.#options = options;
    this.#transport = settings.bucketUrl.startsWith('https:') ? https : http;
  }

  /** @throws BackupError */
  async send(request: S3Request): Promise<S3Response> {
    const { clock, random } = this.#options;
    // The signature covers this header, so the server rejects a body that was changed on the way.
    const digest = request.body && { 'content-md5': createHash('md5').update(request.body).digest('base64') };
    const headers = { ...request.headers, ...digest };
    for (let attempt = 1; ; attempt++) {
      let failure: Failure | undefined;
      try {
        const response = await this.#attempt(request, headers);
        this.#hasResponded = true;
        failure = this.#failureOf(request, response);
        if (failure === undefined) {
          const { 'x-amz-delete-marker': marker, 'x-amz-version-id': version } = response.headers;
          // A bucket whose versioning is suspended gives everything the version `null`.
          // Cloudflare R2 has no versioning, but gives each upload a version.
          if (request.method !== 'PUT')
            this.isVersioned ||= version === undefined ? marker === 'true' : version !== 'null';
          this.#hasServed = true;
          return response;
        }
      } catch (error) {
        failure = this.#networkFailure(error as NodeJS.ErrnoException);
      }
      if (!failure.isTransient || attempt >= (this.#hasResponded ? ATTEMPTS_MAX : FIRST_CONTACT_ATTEMPTS_MAX)) {
        const verb = { GET: request.name === undefined ? 'list' : 'read', PUT: 'write', DELETE: 'delete' }[
          request.method
        ];
        const target = `${this.#settings.location}${request.name === undefined ? '' : `/${request.name}`}`;
        const attempts = attempt === 1 ? '' : ` in ${attempt} attempts`;
        const message = `Cannot ${verb} ${target}${attempts}: ${failure.why}`;
        if (failure.unreadable !== undefined) throw new UnreadableError(failure.code, message, failure.unreadable);
        throw new BackupError(failure.code, message);
      }
      const delayMs = Math.min(BACKOFF_MAX_MS, BACKOFF_MS * 2 ** (attempt - 1)) * (0.5 + random() / 2);
      await sleep(clock, delayMs);
    }
  }

  async #attempt({ method, name, query = {}, body }: S3Request, given: Record<string, string>): Promise<S3Response> {
    const { bucketUrl, prefix, region, accessKeyId, secretAccessKey, sessionToken } = this.#settings;
    const path = name === undefined ? '/' : `/${`${prefix}${name}`.split('/').map(encode).join('/')}`;
    const search = Object.entries(query).map(([key, value]) => `${key}=${encode(value)}`);
    const url = `${bucketUrl}${path}${search.length === 0 ? '' : `?${search.join('&')}`}`;
    const signed = await new AwsV4Signer({
      method,
      url,
      headers: given,
      service: 's3',
      region,
      accessKeyId,
      secretAccessKey,
      ...(sessionToken === undefined ? {} : { sessionToken }),
      cache: this.#signingKeys,
    }).sign();
    const headers = { ...Object.fromEntries(signed.headers), ...(body && { 'content-length': body.length }) };
    const timeout = this.#options.idleTimeoutMs ?? IDLE_TIMEOUT_MS;
    // The global agent keeps connections open, and uses a proxy if Node.js is told to.
    const request = this.#transport.request(url, { method, headers, ca: this.#options.ca, timeout });
    try {
      return await new Promise<S3Response>((resolve, reject) => {
        request.on('timeout', () => reject(new Error(`no data was transferred for ${timeout / 1000} s`)));
        request.on('error', reject);
        request.on('response', (response) => readResponse(response).then(resolve, reject));
        request.end(body);
      });
    } catch (error) {
      request.destroy();
      throw error;
    } finally {
      // A server may respond before it has read the body, which the caller is about to reuse.
      if (!request.writableFinished) request.destroy();
    }
  }

  #failureOf({ method, name, expected = [] }: S3Request, { status, headers, body }: S3Response): Failure | undefined {
    // A range of an object can have any content.
    if (status === 206 || (status === 200 && headers['content-range'] !== undefined)) return undefined;
    const { code, message } = parseError(body);
    const isOk = status >= 200 && status < 300;
    // A server may send its status before it fails, and a proxy may send a page of its own.
    const isPage =
      (name !== undefined || this.#hasServed) &&
      headers.etag === undefined &&
      (method === 'PUT'
        ? body.length > 0
        : /^\s*<(!doctype )?html/i.test(String.fromCharCode(...body.subarray(0, 64))));
    if (isOk && code === '' && !isPage) return undefined;
    // Alibaba Cloud OSS sends this code with the status 400.
    if (expected.includes(code === 'NotImplemented' ? 501 : status) && (status !== 404 || code === 'NoSuchKey'))
      return undefined;
    const said = printable(`HTTP ${status}${code && ` ${code}`}${message && ` (${asClause(message)})`}`);
    if (status === 507 || FULL.test(code)) {
      return { code: 'DESTINATION_FULL', why: `${said}. Free some space, or raise the quota.`, isTransient: false };
    }
    if (code === 'InvalidObjectState') {
      const why = `${said}. Keep backups in a storage class that can be read at once.`;
      return { code: 'DESTINATION_DENIED', why, isTransient: false, unreadable: 'it is in an archive storage class' };
    }
    if (status === 413) {
      const why = `${said}. The server and any proxy must accept uploads of 16 MiB.`;
      return { code: 'DESTINATION_DENIED', why, isTransient: false };
    }
    if (code === '' && status < 500 && this.#hasServed) {
      return { code: 'DESTINATION_UNAVAILABLE', why: `${said}, which is not a response of S3.`, isTransient: true };
    }
    if ((isOk && code !== '') || status >= 500 || status === 408 || status === 429 || TRANSIENT.test(code)) {
      return { code: 'DESTINATION_UNAVAILABLE', why: `${said}.`, isTransient: true };
    }
    const region = String(headers['x-amz-bucket-region'] ?? this.#settings.region);
    const advice = region === this.#settings.region ? this.#adviceFor(code) : `Set AWS_REGION=${printable(region)}.`;
    const denial = { code: 'DESTINATION_DENIED', why: `${said}. ${advice}`, isTransient: false } as const;
    return method === 'GET' && code === 'AccessDenied' ? { ...denial, unreadable: 'access is denied' } : denial;
  }

  #adviceFor(code: string): string {
    switch (code) {
      case 'NoSuchBucket':
        return 'Create the bucket first.';
      case 'InvalidAccessKeyId':
      case 'SignatureDoesNotMatch':
        return 'Check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.';
      case 'ExpiredToken':
      case 'InvalidToken':
        return 'Renew the credentials and AWS_SESSION_TOKEN.';
      case 'RequestTimeTooSkewed':
        return "Correct this machine's clock.";
      case 'AuthorizationHeaderMalformed':
      case 'PermanentRedirect':
        return 'Check AWS_REGION.';
      case 'SecondLevelDomainForbidden':
      case 'PathStyleDomainForbidden':
        return 'This server needs the bucket in the host name: set AWS_ENDPOINT_URL to https://{bucket}.HOST.';
      case 'AccessDenied':
        return 'The key needs permission to list the bucket, and to get, put and delete objects.';
      case '':
        return `Check that ${new URL(this.#settings.bucketUrl).origin} is an S3 endpoint.`;
      default:
        return 'Check the bucket and the AWS_* variables.';
    }
  }

  #networkFailure({ code = '', message }: NodeJS.ErrnoException): Failure {
    const { origin } = new URL(this.#settings.bucketUrl);
    // The error of several failed addresses has no message.
    const said = `${origin}: ${printable(message || code)}`;
    if (UNTRUSTED.test(code)) {
      const why = `${said}. ${CERTIFICATE_ADVICE[code] ?? "Set AWS_CA_BUNDLE to the certificate of the server's CA."}`;
      return { code: 'DESTINATION_DENIED', why, isTransient: false };
    }
    if (code === 'EPROTO' && !this.#hasResponded) {
      const why = `the TLS handshake with ${origin} failed. If the server has no TLS, use http:// in AWS_ENDPOINT_URL.`;
      return { code: 'DESTINATION_DENIED', why, isTransient: false };
    }
    return { code: 'DESTINATION_UNAVAILABLE', why: `${said}.`, isTransient: true };
  }
}

/** Fails if the connection ends before the announced length. */
const readResponse = async (response: http.IncomingMessage): Promise<S3Response> => {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > RESPONSE_BYTES_MAX) throw new Error(`the response exceeds ${RESPONSE_BYTES_MAX / 2 ** 20} MiB`);
    chunks.push(chunk);
  }
  const body = new Uint8Array(bytes);
  chunks.reduce((offset, chunk) => offset + chunk.copy(body, offset), 0);
  return { status: response.statusCode!, headers: response.headers, body };
};

/** Percent-encoding as signatures define it: everything except letters, digits and `-._~`. */
const encode = (text: string): string =>
  encodeURIComponent(text).replace(/[!'()*]/g, (each) => `%${each.charCodeAt(0).toString(16).toUpperCase()}`);

/** Text from the server, made safe for a terminal. */
const printable = (text: string): string => text.replace(/[\p{Cc}\p{Cf}]+/gu, ' ').slice(0, MESSAGE_CHARS_MAX);
