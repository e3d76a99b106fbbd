// Where an `s3://` destination is, from its URL and the variables that AWS's own tools read.
import { ConfigError } from '../../config/config-error.js';
import { shown, trimmed } from '../../config/text.js';

export interface S3Settings {
  /** `s3://bucket/prefix`, for messages. */
  readonly location: string;
  /** The bucket's URL, without a trailing slash. */
  readonly bucketUrl: string;
  /** Empty, or ends with a slash. */
  readonly prefix: string;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string | undefined;
  /** A PEM file that replaces the system's root certificates. */
  readonly caFile: string | undefined;
}

type Variables = Readonly<Record<string, string | undefined>>;

/** S3 limits a key to 1,024 bytes, and the repository's own names need the rest. */
const PREFIX_BYTES_MAX = 768;
const BUCKET = /^[A-Za-z0-9][\w.-]{1,253}[A-Za-z0-9]$/;
/** A bucket that can be part of a host name under AWS's wildcard certificate. */
const HOST_LABEL = /^[a-z0-9-]{3,63}$/;

const invalid = (problem: string): ConfigError => new ConfigError('INVALID_CONFIG', [problem]);

/** @throws ConfigError. Its message never contains a secret. */
export const parseS3Settings = (url: string, variables: Variables): S3Settings => {
  const { bucket, prefix } = parseUrl(url);
  /** The first of these variables that is not blank. */
  const read = (...names: readonly string[]): { readonly name: string; readonly value: string } | undefined =>
    names.map((name) => ({ name, value: trimmed(variables[name] ?? '') })).find(({ value }) => value !== '');
  const secret = (name: string): string | undefined => {
    const value = read(name)?.value;
    if (value === undefined || /^[ -~]+$/.test(value)) return value;
    throw invalid(`${name} contains a line break or a character that is not ASCII. Copy it again.`);
  };

  const accessKeyId = secret('AWS_ACCESS_KEY_ID');
  const secretAccessKey = secret('AWS_SECRET_ACCESS_KEY');
  if (accessKeyId === undefined || secretAccessKey === undefined) {
    throw invalid(
      `${accessKeyId === undefined ? 'AWS_ACCESS_KEY_ID' : 'AWS_SECRET_ACCESS_KEY'} is not set. An s3:// ` +
        'destination needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; profiles and instance roles are not read.',
    );
  }
  const { name, value: region = 'us-east-1' } = read('AWS_REGION', 'AWS_DEFAULT_REGION') ?? {};
  if (!/^[\w-]{1,64}$/.test(region)) {
    throw invalid(`${name}: ${shown(region)} is not allowed; allowed: a region such as eu-west-1`);
  }
  const endpoint = read('AWS_ENDPOINT_URL_S3', 'AWS_ENDPOINT_URL');
  return {
    location: `s3://${bucket}/${prefix}`.slice(0, -1),
    bucketUrl: endpoint === undefined ? awsUrl(bucket, region.toLowerCase()) : endpointUrl(endpoint, bucket),
    prefix,
    region: endpoint === undefined ? region.toLowerCase() : region,
    accessKeyId,
    secretAccessKey,
    sessionToken: secret('AWS_SESSION_TOKEN'),
    caFile: read('AWS_CA_BUNDLE')?.value,
  };
};

const parseUrl = (url: string): { readonly bucket: string; readonly prefix: string } => {
  const [bucket = '', ...rest] = url.replace(/^s3:\/\//i, '').split('/');
  // A secret key may contain slashes, so the `@` that ends it can be in any segment.
  if (bucket.includes('@') || (bucket.includes(':') && url.includes('@'))) {
    throw invalid('An s3:// URL must not contain credentials. Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.');
  }
  const refuse = (why: string): never => {
    throw invalid(`${shown(url.replace(/\?.*/s, '?...'))} is not allowed: ${why}`);
  };
  if (bucket.includes(':') || bucket.endsWith('.amazonaws.com')) {
    refuse('write s3://BUCKET/PREFIX, and name a server other than AWS in AWS_ENDPOINT_URL');
  }
  if (url.includes('?')) refuse('options come from the AWS_* variables, not from a query');
  if (!BUCKET.test(bucket))
    refuse('write s3://BUCKET/PREFIX, with a bucket name of 3 or more letters, digits or hyphens');
  const segments = rest.filter((segment) => segment !== '');
  const prefix = segments.map((segment) => `${segment}/`).join('');
  if (segments.some((segment) => /^\.\.?$/.test(segment))) refuse('the prefix must not contain . or .. as a segment');
  if (/[\p{Cc}\p{Cs}\ufffd]/u.test(prefix)) refuse('the prefix contains control characters or is not valid UTF-8');
  if (Buffer.byteLength(prefix) > PREFIX_BYTES_MAX) refuse(`the prefix is longer than ${PREFIX_BYTES_MAX} bytes`);
  return { bucket, prefix };
};

const awsUrl = (bucket: string, region: string): string => {
  const host = `s3.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`;
  return HOST_LABEL.test(bucket) ? `https://${bucket}.${host}` : `https://${host}/${bucket}`;
};

/** The bucket takes the place of `{bucket}`, or else is appended to the path. */
const endpointUrl = ({ name, value }: { readonly name: string; readonly value: string }, bucket: string): string => {
  if (value.includes('@')) throw invalid(`${name} must not contain credentials.`);
  const filled = value.replace(/\$?\{bucket\}/gi, bucket);
  const url = /^https?:\/\/[^{}]*$/i.test(filled) && URL.canParse(filled) ? new URL(filled) : undefined;
  if (url === undefined || url.search !== '' || url.hash !== '') {
    throw invalid(
      `${name}: ${shown(value)} is not allowed; allowed: https://HOST[:PORT] or http://HOST[:PORT], ` +
        'where HOST may contain {bucket}',
    );
  }
  return `${url.origin}${url.pathname.replace(/\/+$/, '')}${filled === value ? `/${bucket}` : ''}`;
};
