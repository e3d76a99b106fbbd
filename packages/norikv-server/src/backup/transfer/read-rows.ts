import { type ImportRow, keyOfRow, toImportRow } from './import-row.js';
import { InputDecoder } from './input-decoder.js';
import { InputError, type TextPosition } from './input-error.js';
import { JsonReader } from './json-reader.js';

export interface ReadOptions {
  /** The input need not be a whole export. */
  readonly isPartial?: boolean | undefined;
  /** Takes each row that is valid JSON, but cannot be imported. */
  readonly onBadRow?: ((error: InputError, key: Buffer | undefined) => void) | undefined;
}

/**
 * Decodes, parses and validates the input of an import. Yields the rows that each chunk completes.
 * @param chunks each may be reused once the next is requested
 * @throws InputError for the first other problem
 */
export async function* readRows(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  { isPartial, onBadRow }: ReadOptions = {},
): AsyncGenerator<readonly ImportRow[]> {
  const rows: ImportRow[] = [];
  const decoder = new InputDecoder();
  /** The position of the latest row, if that says that more follow. */
  let cutAt: TextPosition | undefined;
  const reader = new JsonReader((fields, position) => {
    cutAt = fields.get('more') === true ? position : undefined;
    try {
      rows.push(toImportRow(fields, position));
    } catch (error) {
      if (onBadRow === undefined || !(error instanceof InputError)) throw error;
      onBadRow(error, keyOfRow(fields));
    }
  });
  let isEmpty = true;
  const read = (chunk: Uint8Array | undefined): ImportRow[] => {
    const { text, problem } = decoder.decode(chunk);
    isEmpty &&= text.trim() === '' && !text.includes('\n');
    reader.push(text);
    if (chunk === undefined || problem !== undefined) reader.end(problem);
    return rows.splice(0);
  };
  for await (const chunk of chunks) yield read(chunk);
  yield read(undefined);
  if (isPartial) return;
  const advice = 'export again, or add --partial to import it as it is';
  if (isEmpty) throw new InputError(`the input is empty, as after a failed export; ${advice}`);
  if (cutAt !== undefined)
    throw new InputError(`the last row says that more follow, so this is only a part of an export; ${advice}`, cutAt);
}
