/** The file that marks a directory as a node's data directory (docs/formats/data-directory.md). */
export const IDENTITY_FILE = 'NORIKV';
