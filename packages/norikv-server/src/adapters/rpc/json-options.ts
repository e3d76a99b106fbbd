// How the client port reads requests in JSON.

/** The fields that use all 64 bits, with a number that may not fit in a double. Text in strings never matches. */
const LONG_NUMBER = /("(?:by|min|max)"\s*:\s*)(-?[1-9]\d{15,19})(?:\.0+)?(?=\s*[,}])/g;

const utf8 = new TextDecoder();

export const JSON_OPTIONS = {
  ignoreUnknownFields: false,
  // `JSON.parse` would round such a number. In quotes it keeps its digits.
  textDecoder: { decode: (bytes?: Uint8Array): string => utf8.decode(bytes).replace(LONG_NUMBER, '$1"$2"') },
} as const;
