// The two XML documents that the S3 store reads: an error, and a page of ListObjectsV2.
import { parseXml, XmlElement } from '@rgrove/parse-xml';

const ERROR_BYTES_MAX = 64 * 1024;

export interface ListingPage {
  readonly objects: readonly { readonly key: string; readonly bytes: number }[];
  /** Undefined on the last page. */
  readonly continuationToken: string | undefined;
}

/** Both fields are empty if the body is not an S3 error, such as a proxy's error page. */
export const parseError = (body: Uint8Array): { readonly code: string; readonly message: string } => {
  const root = body.length <= ERROR_BYTES_MAX ? rootOf(body, 'Error') : undefined;
  return { code: textOf(root, 'Code') ?? '', message: textOf(root, 'Message') ?? '' };
};

/** Undefined if the body is not a whole listing. A prune must never take a part of a listing for all of it. */
export const parseListing = (body: Uint8Array): ListingPage | undefined => {
  const root = rootOf(body, 'ListBucketResult');
  const isTruncated = textOf(root, 'IsTruncated');
  const continuationToken = isTruncated === 'true' ? textOf(root, 'NextContinuationToken') : undefined;
  if (isTruncated !== 'false' && !continuationToken) return undefined;
  const objects = childrenOf(root, 'Contents').map((each) => ({
    key: textOf(each, 'Key') ?? '',
    bytes: Number(textOf(each, 'Size')),
  }));
  const isValid = objects.every(({ key, bytes }) => key !== '' && Number.isSafeInteger(bytes));
  return isValid ? { objects, continuationToken } : undefined;
};

const rootOf = (body: Uint8Array, name: string): XmlElement | undefined => {
  try {
    const { root } = parseXml(new TextDecoder().decode(body).trimStart());
    return root?.name === name ? root : undefined;
  } catch {
    return undefined;
  }
};

const childrenOf = (parent: XmlElement | undefined, name: string): XmlElement[] =>
  parent?.children.filter((child): child is XmlElement => child instanceof XmlElement && child.name === name) ?? [];

const textOf = (parent: XmlElement | undefined, name: string): string | undefined => childrenOf(parent, name)[0]?.text;
