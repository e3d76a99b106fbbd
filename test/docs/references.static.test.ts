// Checks that the files, functions, flags, settings, metrics, codes and headings named in documents and comments exist.
import { posix } from 'node:path';
import { describe, expect, test } from 'vitest';
import { filesBelow, readText } from '../support/workspace.js';

const files = filesBelow('.');
const documents = files.filter((path) => path.endsWith('.md') && !/CHANGELOG\.md$|^\.changeset\//.test(path));
const sources = files.filter((path) =>
  /\.(ts|mjs|js|sh|proto|json|yaml|yml|service|grit|py|go|java)$|Dockerfile$|^\.ci\/run$/.test(path),
);
const folders = new Set(files.flatMap((path) => path.split('/').map((_, at, parts) => parts.slice(0, at).join('/'))));

/** Third-party names, placeholders, and names that a format reserves. */
const OTHERS: ReadonlySet<string> = new Set([
  ...['example.mjs', 'map.mjs'],
  // Settings of Node.js and nginx.
  ...['NODE_USE_ENV_PROXY', 'max_fails'],
  // Written by `norikv prepare`.
  ...['install.sh', 'nodes/ID/install.sh'],
  // Mistaken names that the commands refuse.
  ...['NORIKV_DATA_KEY_FILE', 'NORIKV_BACKUP_KEY_FILE'],
  // Bundlers, frameworks and packagers.
  ...['asarUnpack', 'chunkFormat', 'outputModule', 'serverExternalPackages'],
  ...['setObjectToNumberStrategy', 'ToNumberPolicy', 'LAZILY_PARSED_NUMBER'],
  ...['CacheModule', 'createCache'],
  // Linters and their rules.
  ...['no-misused-promises', 'no-floating-promises', 'noMisusedPromises', 'noFloatingPromises'],
  ...['truthy-bool', 'unused-coroutine', 'FutureReturnValueIgnored'],
  // Jackson.
  ...['readValue', 'writeValueAsString'],
  // Prometheus and OpenTelemetry.
  ...['GrpcOpenTelemetry', 'registerGlobal'],
  ...['enable-feature', 'exemplar-storage', 'rule_files', 'scrape_configs', 'OTEL_TRACES_EXPORTER'],
  'OTEL_BSP_MAX_EXPORT_BATCH_SIZE',
  // systemd.
  'no-block',
  'MemoryMax',
  // Other databases.
  ...['approximateSize', 'dupSort', 'estimateCount', 'getAsync'],
  'created_ms',
  'range_tombstones',
]);

/** Whether a path exists: from the root, relative to the file that names it, or as the suffix of a path. */
const exists = (path: string, from: string): boolean => {
  const clean = path.replace(/^\.\//, '').replace(/\/$/, '');
  const near = posix.normalize(posix.join(posix.dirname(from), clean));
  if (near === '.' || files.includes(near) || folders.has(near) || folders.has(clean)) return true;
  return files.some((file) => file === clean || file.endsWith(`/${clean}`));
};

/** A document without its code blocks, in which a generic call of Go looks like a link. */
const proseOf = (path: string): string => readText(path).replace(/^```.*?^```/gms, '');

/** The anchors that GitHub generates for a file's headings. */
const anchorsOf = (path: string): Set<string> => {
  const seen = new Map<string, number>();
  return new Set(
    [...proseOf(path).matchAll(/^#{1,6} +(.+?)\s*$/gm)].map(([, heading]) => {
      const plain = heading!.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1').toLowerCase();
      const anchor = plain.replace(/[^\p{L}\p{N}\s_-]/gu, '').replace(/ /g, '-');
      const count = seen.get(anchor) ?? 0;
      seen.set(anchor, count + 1);
      return count === 0 ? anchor : `${anchor}-${count}`;
    }),
  );
};

test('links lead to files of the repository, and to headings that they have', () => {
  const broken = documents.flatMap((path) =>
    [...proseOf(path).matchAll(/\]\((?!https?:|mailto:)([^)\s]*)\)/g)].flatMap(([, link]) => {
      const [target = '', anchor] = link!.split('#');
      const file = target === '' ? path : posix.normalize(posix.join(posix.dirname(path), decodeURI(target)));
      const isThere = files.includes(file) || folders.has(file.replace(/\/$/, ''));
      if (!isThere || (anchor !== undefined && !anchorsOf(file).has(anchor))) return [`${path}: ${link}`];
      return [];
    }),
  );
  expect(broken).toEqual([]);
});

/** The comments of a source file. */
const commentsOf = (path: string): string => {
  const text = readText(path);
  if (/\.(sh|yaml|yml|py|service)$|Dockerfile$|run$/.test(path)) return [...text.matchAll(/(?:^|\s)#.*$/gm)].join('\n');
  return [...text.matchAll(/\/\*[\s\S]*?\*\/|(?:^|[\s;{(,])\/\/.*$/gm)].map(([comment]) => comment).join('\n');
};

describe('files', () => {
  /** Paths in a text, and what it names in them: `core/store/store.ts: apply, open`. */
  const namedIn = (text: string): { readonly path: string; readonly names: readonly string[] }[] =>
    [
      ...text.matchAll(
        /(?<![\w/.@:*$}~<-])((?:[\w.-]+\/)*[\w-][\w.-]*\.(?:ts|mjs|md|sh|proto))(?![\w/-])(?:`?: `?([\w#]+(?:, [\w#]+)*))?/g,
      ),
    ].map(([, path, names]) => ({ path: path!, names: names?.split(', ') ?? [] }));

  const missing = (path: string, text: string): string[] =>
    namedIn(text).flatMap(({ path: named }) => (exists(named, path) || OTHERS.has(named) ? [] : [`${path}: ${named}`]));

  test('that documents name exist', () => {
    expect(documents.flatMap((path) => missing(path, readText(path).replace(/^```.*?^```/gms, '')))).toEqual([]);
  });

  test('that comments name exist', () => {
    const own = sources.filter((path) => /\.(ts|mjs|js|sh|yaml|service)$/.test(path));
    expect(own.flatMap((path) => missing(path, commentsOf(path)))).toEqual([]);
  });

  test('hold the functions that documents name in them', () => {
    const absent = documents.flatMap((path) =>
      namedIn(readText(path)).flatMap(({ path: named, names }) => {
        const candidates = files.filter((file) => file === named || file.endsWith(`/${named}`));
        const held = names.filter((name) => /^[#a-z][a-z]*[A-Z]|^#/.test(name));
        return held
          .filter((name) => !candidates.some((file) => readText(file).includes(name)))
          .map((name) => `${path}: ${named}: ${name}`);
      }),
    );
    expect(absent).toEqual([]);
  });
});

describe('the design rules', () => {
  const rules = Array.from(readText('docs/rules.md').matchAll(/^## (\d+)\. /gm), ([, rule]) => rule);
  /** A tag ends the title of a test, or the description of a mutant, which becomes a title. */
  const tags = files
    .filter((path) => /(^|\/)test\/.*\.ts$/.test(path))
    .flatMap((path) =>
      Array.from(readText(path).matchAll(/\(rule (\d+)\)(?=(?: \(rule \d+\))*\.?['"`],)/g), ([, rule]) => ({
        path,
        rule,
      })),
    );

  test('each have a tagged test', () => {
    const tested = tags.filter(({ path }) => path.endsWith('.test.ts')).map(({ rule }) => rule);
    expect(rules).not.toEqual([]);
    expect(rules.filter((rule) => !tested.includes(rule))).toEqual([]);
  });

  test('include every rule that a tag names', () => {
    expect(tags.filter(({ rule }) => !rules.includes(rule))).toEqual([]);
  });
});

describe('names in code spans', () => {
  const code = sources
    .filter((path) => path !== 'test/docs/references.static.test.ts')
    .map(readText)
    .join('\n');
  const words = new Set(code.match(/[A-Za-z_$][\w$]*/g));
  const dashed = new Set(code.match(/[a-z][a-z0-9]*(?:-[a-z0-9]+)+/g));
  // Each setting has an environment variable.
  for (const name of dashed) words.add(`NORIKV_${name.toUpperCase().replaceAll('-', '_')}`);
  // Nodes can prefix metric names with the product name.
  for (const name of [...words])
    if (/^[a-z]+_[a-z0-9_]+$/.test(name)) words.add(`norikv_${name.replace(/^(kv|nori)_/, '')}`);

  const spansOf = (path: string): string[] =>
    [
      ...readText(path)
        .replace(/^```.*?^```/gms, '')
        .matchAll(/`([^`\n]+)`/g),
    ].map(([, span]) => span!);

  const unknown = (pattern: RegExp, known: ReadonlySet<string>, paths = documents): string[] => [
    ...new Set(
      paths.flatMap((path) =>
        spansOf(path).flatMap((span) =>
          (span.match(pattern) ?? [])
            .filter((name) => !known.has(name) && !OTHERS.has(name))
            .map((name) => `${path}: ${name}`),
        ),
      ),
    ),
  ];

  test('are those of metrics, codes and variables that there are', () => {
    expect(unknown(/(?<![\w-])[A-Za-z]+(?:_[A-Za-z0-9]+)+(?![\w*-])/g, words)).toEqual([]);
  });

  test('are those of functions, types and options that there are', () => {
    expect(unknown(/(?<![\w-])[A-Za-z]*[a-z][A-Z][A-Za-z0-9]*(?![\w-])/g, words)).toEqual([]);
  });

  test('are those of flags and settings that there are', () => {
    expect(unknown(/(?<=--)[a-z][a-z0-9]*(?:-[a-z0-9]+)*/g, new Set([...dashed, ...words]))).toEqual([]);
    const manual = documents.filter((path) => path.startsWith('docs/'));
    expect(unknown(/(?<![\w./@-])[a-z]+(?:-[a-z0-9]+)+(?![\w./-])/g, dashed, manual)).toEqual([]);
  });
});
