// How a directory is known to hold the data of a node.

/** The file in it that says whose data it is. */
export const IDENTITY_FILE = 'NORIKV';
