// Range deletes. A node does the work, one step for each request.
import { NOT_FOR_DELETE } from 'nori-observe/option-names';
import type { DeleteRangeFields } from 'norikv-protocol';
import { checkFlag } from './checks.js';
import { detailsOf, invalidArgument, NoriError } from './errors.js';
import type { Bytes, KeyRange, OperationOptions } from './types.js';
import { EMPTY_TXN, type ViewHost } from './view-reader.js';

/** An unset variable must not empty the store. @throws NoriError `INVALID_ARGUMENT` */
export const checkDeletePrefix = (prefix: Bytes, all: boolean | undefined): void => {
  if (checkFlag('all', all) || prefix.length > 0) return;
  throw invalidArgument("The prefix is empty. To delete all keys, use deletePrefix('', { all: true })");
};

/** An unset variable must not widen the range. @throws NoriError `INVALID_ARGUMENT` */
export const checkDeleteRange = (range: KeyRange): void => {
  const problem = (range as { readonly [NOT_FOR_DELETE]?: string })[NOT_FOR_DELETE];
  if (problem !== undefined) throw invalidArgument(problem);
  const given = (['prefix', 'gte', 'gt', 'lte', 'lt'] as const).filter((name) => name in range);
  const unset = given.find((name) => range[name] === undefined || range[name]?.length === 0);
  if (unset) throw invalidArgument(`${unset} is undefined or empty, so nothing was deleted. For an open end, omit it`);
  if (!(range.prefix ?? ((range.gte ?? range.gt) && (range.lte ?? range.lt))))
    throw invalidArgument('deleteRange needs a prefix or both bounds. For all keys, use deletePrefix');
};

/** Returns the number of deleted keys. @throws NoriError with `details.deleted` */
export const deleteKeys = async (
  method: string,
  host: ViewHost,
  range: DeleteRangeFields,
  options: OperationOptions,
): Promise<number> => {
  let deleted = 0;
  let step: Uint8Array | undefined;
  try {
    do {
      const response = await host.send({ ...EMPTY_TXN, deleteRange: { ...range, step } }, options);
      if (!response.ok) throw new NoriError('INTERNAL', 'A node has rejected a step');
      deleted += response.deleted ?? 0;
      step = response.nextStep;
    } while (step !== undefined);
    return deleted;
  } catch (error) {
    const cause = error as NoriError;
    const { code, message } = cause;
    const count = `${code === 'OUTCOME_UNKNOWN' ? 'at least ' : ''}${deleted} ${deleted === 1 ? 'key' : 'keys'}`;
    const text = `${method} stopped after deleting ${count}: ${message}`;
    throw new NoriError(
      options.signal?.aborted ? 'CANCELLED' : code,
      text,
      { ...detailsOf(cause), deleted },
      { cause },
    );
  }
};
