/** A fault in the documents, which is reported without a stack trace. */
export class SiteError extends Error {}
