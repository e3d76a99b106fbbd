import { expect, test } from 'vitest';
import { filesBelow, readText } from '../support/workspace.js';
import { bindImports } from './bind-imports.js';

test('imports of our own modules become constants on the same lines, and all others stay', () => {
  const others = 'import { lookup } from "node:dns";\nimport fs from "node:fs";';
  expect(bindImports(`import {\n  a,\n  b as c\n} from "./x.js";\n${others}`)).toBe(
    `import * as module$0 from "./x.js"; const {\n  a,\n  b: c\n} = module$0;\n${others}`,
  );
});

test('no source exports a variable, whose later values its importers would miss in tests', () => {
  const sources = filesBelow('packages').filter((path) => /\/src\/.*\.ts$/.test(path));
  expect(sources.filter((path) => /^export (let|var) /m.test(readText(path)))).toEqual([]);
});
