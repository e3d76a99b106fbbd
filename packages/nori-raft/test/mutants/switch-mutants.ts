// Puts many mutants into one bundle, where `globalThis.NORI_MUTANT` selects one. Bundling the server and warming up the
// JIT compiler take longer than most runs that find a mutant.
import { readFileSync } from 'node:fs';
import ts from 'typescript';
import { type Patch, patched, pathOf } from './build.js';

interface Source {
  readonly text: string;
  /** The bodies of the outermost functions, in order, each with its patched texts by the number of their mutant. */
  readonly bodies: readonly { readonly node: ts.Node; readonly variants: Map<number, string> }[];
}

export interface SwitchedMutants {
  /** For the common bundle. */
  readonly patches: readonly Patch[];
  /** For each mutant. False: it changes text outside of function bodies, and needs a bundle of its own. */
  readonly isSwitched: readonly boolean[];
}

const parse = (text: string): Source => {
  const bodies: Source['bodies'][number][] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isFunctionLike(node) && 'body' in node && node.body) bodies.push({ node: node.body, variants: new Map() });
    else node.forEachChild(visit);
  };
  visit(ts.createSourceFile('source.ts', text, ts.ScriptTarget.Latest, true));
  return { text, bodies };
};

const withSwitches = ({ text, bodies }: Source): string =>
  bodies.reduceRight((whole, { node, variants }) => {
    if (variants.size === 0) return whole;
    const isBlock = ts.isBlock(node);
    const branches = [...variants].map(([number, body]) =>
      isBlock
        ? `if (globalThis.NORI_MUTANT === ${number}) ${body} else `
        : `globalThis.NORI_MUTANT === ${number} ? (${body}) : `,
    );
    const body = branches.join('') + node.getText();
    return whole.slice(0, node.getStart()) + (isBlock ? `{ ${body} }` : `(${body})`) + whole.slice(node.end);
  }, text);

/**
 * Each patched function gets one body for each of its mutants, which are numbered from 0.
 * @param common patches that apply with and without a mutant
 */
export const switchMutants = (
  mutants: readonly (readonly Patch[])[],
  common: readonly Patch[] = [],
): SwitchedMutants => {
  const sources = new Map<string, Source>();
  const bodyOf = ({ file, find }: Patch) => {
    if (!sources.has(file)) {
      const own = common.filter((patch) => patch.file === file);
      sources.set(file, parse(patched(readFileSync(pathOf(file), 'utf8'), own)));
    }
    const { text, bodies } = sources.get(file)!;
    const start = text.indexOf(find);
    if (start !== text.lastIndexOf(find)) return undefined;
    return bodies.find(({ node }) => node.getStart() <= start && start + find.length <= node.end);
  };
  const isSwitched = mutants.map((patches, number) => {
    const bodies = patches.map(bodyOf);
    if (bodies.includes(undefined)) return false;
    for (const [at, { node, variants }] of bodies.entries()) {
      variants.set(number, patched(variants.get(number) ?? node.getText(), [patches[at]]));
    }
    return true;
  });
  const switches = [...sources].flatMap(([file, source]) => {
    const replace = withSwitches(source);
    return replace === source.text ? [] : { file, find: source.text, replace };
  });
  return { patches: [...common, ...switches], isSwitched };
};
