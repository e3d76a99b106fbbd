// Generates the API reference from the doc comments, for every entry point of the package `norikv`.
import { join, posix, relative } from 'node:path';
import { Application, Converter, DeclarationReflection, OptionDefaults, PageEvent, ReflectionKind } from 'typedoc';
import { entriesOfNorikv } from '../../scripts/build/assemble.mjs';
import { compact } from './compact.mjs';
import { ROOT, SITE, STAGE } from './paths.mjs';
import { SiteError } from './site-error.mjs';

/** @typedef {{ text: string, link: string }} EntryPoint */

/**
 * The client's methods end with `extra?: never`, which only rejects a surplus argument. A transaction's
 * `getString` and `getJson` need no options, and inherit `options?: unknown`.
 * @type {(context: import('typedoc').Context) => void}
 */
const hideUnusedParameters = ({ project }) => {
  for (const parameter of project.getReflectionsByKind(ReflectionKind.Parameter)) {
    const text = parameter.isParameter() && parameter.flags.isOptional ? `${parameter.name}: ${parameter.type}` : '';
    if (/^(extra: (never|undefined)|options: unknown)$/.test(text)) project.removeReflection(parameter);
  }
};

/**
 * Stages the pages below `api/`.
 * @returns {Promise<{ entryPoints: EntryPoint[], declarations: Map<string, string> }>} `declarations` maps
 *   `FILE#NAME` to the page of that export
 */
export async function writeApiReference() {
  const entries = entriesOfNorikv()
    // A worker script exports nothing.
    .filter(({ subpath }) => !subpath.endsWith('/lsm-worker'))
    .map(({ subpath, source }) => ({ name: posix.join('norikv', subpath), source }))
    .sort((a, b) => a.name.localeCompare(b.name));
  const app = await Application.bootstrapWithPlugins({
    options: join(SITE, 'typedoc.json'),
    entryPoints: entries.map(({ source }) => source),
    blockTags: [...OptionDefaults.blockTags, '@generated'],
    out: join(STAGE, 'api'),
  });
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, hideUnusedParameters);
  const modules = app.getDefinedEntryPoints() ?? [];
  for (const module of modules) {
    module.displayName =
      entries.find(({ source }) => source === module.sourceFile.fileName)?.name ?? module.displayName;
  }
  // Not validated: comments may link to internal classes, whose names then appear as text.
  const project = app.converter.convert(modules);

  /** @type {Map<string, string>} */
  const declarations = new Map();
  app.renderer.on(PageEvent.END, (page) => {
    const { model, url, contents = '' } = page;
    page.contents = compact(contents);
    if (!(model instanceof DeclarationReflection)) return;
    const file = project.getSymbolIdFromReflection(model)?.fileName;
    if (file !== undefined) declarations.set(`${relative(ROOT, file)}#${model.name}`, `/api/${url}`);
  });
  await app.generateOutputs(project);
  if (app.logger.hasErrors() || app.logger.hasWarnings()) {
    throw new SiteError('The site was not built, because of the TypeDoc messages above.');
  }
  return { entryPoints: entries.map(({ name }) => ({ text: name, link: `/api/${name}/index.md` })), declarations };
}

/**
 * Links the rows of docs/api.md to the generated pages, which the repository does not contain.
 * @type {(markdown: string, entryPoints: readonly EntryPoint[]) => string}
 */
export const linkEntryPoints = (markdown, entryPoints) =>
  entryPoints.reduce((page, { text, link }) => {
    const cell = `\n| \`${text}\` |`;
    if (!page.includes(cell)) throw new SiteError(`docs/api.md has no row for the entry point ${text}.`);
    return page.replace(cell, `\n| [\`${text}\`](${link}) |`);
  }, markdown);
