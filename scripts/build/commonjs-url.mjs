import { pathToFileURL } from 'node:url';

/** For `import.meta.url` in CommonJS. A variable of this name in the sources would hide it. */
export const importMetaUrl = /* @__PURE__ */ (() => pathToFileURL(__filename).href)();
