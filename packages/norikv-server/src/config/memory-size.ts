// The syntax of a memory budget.

const MIB = 1024 * 1024;
/** Rejects a number whose unit was forgotten. */
export const MEMORY_SIZE_BYTES_MIN = 64 * MIB;
export const MEMORY_SIZE_ALLOWED = 'a size of at least 64MiB, such as 512MiB or 4GB, or a share of memory, such as 25%';

/** A number of bytes, or a share of the usable memory. */
export type MemorySize = { readonly bytes: number } | { readonly share: number };

const SIZE = /^(\d+(?:\.\d+)?|\.\d+) *(?:(%)|([kmgt])(ib?|b)?|(b))?$/;

/**
 * Parses `512MiB`, `1.5g`, `4GB`, `25%`, `.25` or a number of bytes. `MB` and `GB` are powers of 1000. `M` and `G` are
 * powers of 1024, as in Docker and systemd.
 * @returns undefined if the text is not an allowed size
 */
export const parseMemorySize = (text: string): MemorySize | undefined => {
  const [, digits, percent, prefix, suffix, byte] = SIZE.exec(text.toLowerCase()) ?? [];
  if (digits === undefined) return undefined;
  const number = Number(digits);
  if (percent !== undefined) return number > 0 && number <= 100 ? { share: number / 100 } : undefined;
  if (prefix === undefined && byte === undefined && number > 0 && number < 1) return { share: number };
  const unit = prefix === undefined ? 1 : (suffix === 'b' ? 1000 : 1024) ** ('kmgt'.indexOf(prefix) + 1);
  const bytes = Math.floor(number * unit);
  return bytes >= MEMORY_SIZE_BYTES_MIN && Number.isSafeInteger(bytes) ? { bytes } : undefined;
};
