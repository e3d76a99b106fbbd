// Fits foreign text into a message. The errors of the operating system, a library or another node may or may not end
// with a full stop.

/** The text without a final full stop, for use inside a sentence. */
export const asClause = (text: string): string => (text.endsWith('.') ? text.slice(0, -1) : text);

/** The text with a final full stop. */
export const asSentence = (text: string): string => `${asClause(text)}.`;
