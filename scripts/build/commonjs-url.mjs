import { pathToFileURL } from 'node:url';

/** For `import.meta.url` in CommonJS. */
export const moduleUrl = /* @__PURE__ */ (() => pathToFileURL(__filename).href)();
