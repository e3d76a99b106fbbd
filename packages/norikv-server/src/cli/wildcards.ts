// Other stores select keys by pattern. Here `*` is an ordinary character.
import { CommandFailure, EXIT } from './failure.js';

const ADVICE = '* is not a wildcard; to select the keys that begin with TEXT, use --prefix TEXT';

export const keyNotFound = (key: string): CommandFailure =>
  new CommandFailure(
    'NOT_FOUND',
    `There is no key ${JSON.stringify(key)}.${key.includes('*') ? ` ${ADVICE}.` : ''}`,
    EXIT.notFound,
  );
