// Catches a token that was pasted where another value belongs.
import { usageFailure } from './failure.js';

/** Also matches a token that was truncated or lowercased. */
const TOKEN = /(nkv_[0-9a-f]{12}_)[\w-]+/gi;

/** For a value that the command would store or publish. */
export const refuseToken = (name: string, text: string): string => {
  if (text.search(TOKEN) < 0) return text;
  throw usageFailure(`${name}: the value contains a token, which must stay secret; check the arguments`);
};
