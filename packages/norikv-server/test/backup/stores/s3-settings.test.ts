import fc from 'fast-check';
import { seedFromEnv } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import { parseS3Settings } from '../../../src/backup/stores/s3-settings.js';
import { parseError, parseListing } from '../../../src/backup/stores/s3-xml.js';
import { ConfigError } from '../../../src/config/config-error.js';

const KEYS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'hidden/secret' };
const seed = seedFromEnv();

describe('parseS3Settings', () => {
  test.each([
    ['s3://my-bucket/a/b', {}, 'https://my-bucket.s3.us-east-1.amazonaws.com', 'a/b/'],
    ['S3://my-bucket//a/', { AWS_REGION: 'EU-West-1' }, 'https://my-bucket.s3.eu-west-1.amazonaws.com', 'a/'],
    ['s3://my.bucket', { AWS_DEFAULT_REGION: 'cn-north-1' }, 'https://s3.cn-north-1.amazonaws.com.cn/my.bucket', ''],
    ['s3://bucket/a', { AWS_ENDPOINT_URL: 'http://127.0.0.1:9000/s3/' }, 'http://127.0.0.1:9000/s3/bucket', 'a/'],
    ['s3://bucket/', { AWS_ENDPOINT_URL: 'x', AWS_ENDPOINT_URL_S3: 'https://[::1]:1' }, 'https://[::1]:1/bucket', ''],
    ['s3://prod/a', { AWS_ENDPOINT_URL: 'https://{Bucket}.s3.example/' }, 'https://prod.s3.example', 'a/'],
  ])('locates %s with %o', (url, variables, bucketUrl, prefix) => {
    expect(parseS3Settings(url, { ...KEYS, ...variables })).toMatchObject({ bucketUrl, prefix });
  });

  test('reads variables with line endings and quotes, and takes blank ones as unset', () => {
    const variables = { AWS_ACCESS_KEY_ID: '"id"\r', AWS_SECRET_ACCESS_KEY: '\ufeffhidden/secret\n' };
    const blank = { AWS_SESSION_TOKEN: '', AWS_REGION: ' ', AWS_ENDPOINT_URL: '\r' };
    expect(parseS3Settings('s3://bucket', { ...variables, ...blank })).toEqual(parseS3Settings('s3://bucket', KEYS));
  });

  test.each([
    ['s3://bucket', { AWS_ACCESS_KEY_ID: '' }, /AWS_ACCESS_KEY_ID is not set/],
    ['s3://bucket', { AWS_SECRET_ACCESS_KEY: undefined }, /AWS_SECRET_ACCESS_KEY is not set/],
    ['s3://bucket', { AWS_SESSION_TOKEN: 'hidden\nsecret' }, /AWS_SESSION_TOKEN contains a line break/],
    ['s3://bucket', { AWS_REGION: 'a.example/' }, /AWS_REGION: .* a region such as/],
    ['s3://bucket', { AWS_ENDPOINT_URL: 'localhost:9000' }, /allowed: https:\/\/HOST/],
    ['s3://bucket', { AWS_ENDPOINT_URL: 'http://id:hidden@localhost' }, /must not contain credentials/],
    ['s3://bucket', { AWS_ENDPOINT_URL: 'https://{bukcet}.s3.example' }, /may contain \{bucket\}/],
    ['s3://id:hidden/secret@bucket/a', {}, /must not contain credentials/],
    ['s3://bucket/a?secret=hidden', {}, /not from a query/],
    ['s3://localhost:9000/bucket', {}, /AWS_ENDPOINT_URL/],
    ['s3:///a', {}, /s3:\/\/BUCKET\/PREFIX/],
    ['s3://bucket/a/../b', {}, /\. or \.\./],
    [`s3://bucket/${'é'.repeat(400)}`, {}, /longer than 768 bytes/],
  ])('refuses case %# without showing a secret', (url, variables, message) => {
    const parse = () => parseS3Settings(url, { ...KEYS, ...variables });
    expect(parse).toThrow(message);
    expect(parse).not.toThrow(/hidden/);
  });

  test('never lets a URL change the host or leave its bucket', async () => {
    const text = fc.string({ unit: fc.constantFrom(...'abc./:@?#%\\ é\n') });
    const property = fc.property(text, text, (bucket, rest) => {
      try {
        const { bucketUrl, prefix } = parseS3Settings(`s3://abc${bucket}/${rest}`, KEYS);
        expect(new URL(bucketUrl).href).toMatch(/^https:\/\/([a-z]+\.)?s3\.us-east-1\.amazonaws\.com\/[a-c.]*$/);
        expect(`/${prefix}`).not.toMatch(/\/\.{0,2}\//);
      } catch (error) {
        if (!(error instanceof ConfigError)) throw error;
      }
    });
    await fc.assert(property, { seed, numRuns: 500 });
  });
});

describe('S3 documents', () => {
  const page =
    '<?xml version="1.0" encoding="UTF-8"?>\n<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">' +
    '<Contents><Key>a&amp;b/&#x63;</Key><Size>3</Size></Contents><IsTruncated>true</IsTruncated>' +
    '<NextContinuationToken>1/+=</NextContinuationToken></ListBucketResult>';

  test('reads a page of a listing', () => {
    expect(parseListing(Buffer.from(page))).toEqual({
      objects: [{ key: 'a&b/c', bytes: 3 }],
      continuationToken: '1/+=',
    });
  });

  test('never takes an incomplete listing for a whole one', () => {
    for (let length = 0; length < page.length; length++) {
      expect(parseListing(Buffer.from(page.slice(0, length)))).toBeUndefined();
    }
    for (const part of [/<NextC.*Token>/, /<IsT.*IsTruncated>/, /<Size>3<\/Size>/]) {
      expect(parseListing(Buffer.from(page.replace(part, '')))).toBeUndefined();
    }
  });

  test('finds no error code in arbitrary bytes', async () => {
    const property = fc.property(fc.uint8Array(), (body) => parseError(body).code === '');
    await fc.assert(property, { seed });
  });
});
