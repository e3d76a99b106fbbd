const LENGTH_MAX = 100;

/** Quotes, shortens and escapes a caller's text for a message, so that it cannot control a terminal or forge a line. */
export const quote = (text: string): string =>
  JSON.stringify(text.length > LENGTH_MAX ? `${text.slice(0, LENGTH_MAX)}...` : text).replace(
    /[\u007f-\u009f\u200b-\u200f\u2028-\u202e\u2066-\u2069]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );

/** A refused value for a message. Without quotes, the string "5" would look like the number that was expected. */
export const describeValue = (value: unknown): string => (typeof value === 'string' ? quote(value) : String(value));
