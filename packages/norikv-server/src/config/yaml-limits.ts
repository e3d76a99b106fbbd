// Bounds the stack, memory and time that a YAML file can take. A setting is only a scalar or a list of scalars.
import { type Document, isScalar, Lexer, Parser, visit } from 'yaml';
import { shown } from './text.js';

const DEPTH_MAX = 32;
/** Names, values, punctuation, spaces, comments and line ends. Enough for a list of several thousand entries. */
const TOKENS_MAX = 50_000;
const ALIASES_MAX = 100;

export interface YamlProblem {
  readonly offset: number;
  readonly message: string;
}

/** Call before building the document, which is recursive. This check stops at the first token beyond a limit. */
export const structureProblem = (text: string): YamlProblem | undefined => {
  const parser = new Parser();
  let tokens = 0;
  for (const token of new Lexer().lex(text)) {
    const { offset } = parser;
    Array.from(parser.next(token));
    // The stack also holds the document and the current scalar.
    if (parser.stack.length > DEPTH_MAX + 2) {
      return { offset, message: `the file is nested more than ${DEPTH_MAX} deep; a setting is one value or one list` };
    }
    if (++tokens > TOKENS_MAX) {
      return { offset, message: `the file has more than ${TOKENS_MAX} YAML tokens; check that it is the right file` };
    }
  }
  return undefined;
};

/** Only a whole setting may be an alias of a collection, which rules out cycles and exponential expansion. */
export const aliasProblem = (document: Document): YamlProblem | undefined => {
  let problem: YamlProblem | undefined;
  let aliases = 0;
  visit(document, {
    Alias(_, alias, ancestors) {
      const refuse = (message: string): symbol => {
        problem = { offset: alias.range?.[0] ?? 0, message };
        return visit.BREAK;
      };
      if (++aliases > ALIASES_MAX) return refuse(`the file has more than ${ALIASES_MAX} aliases`);
      const target = alias.resolve(document);
      const name = shown(`*${alias.source}`);
      if (target === undefined) return refuse(`the alias ${name} has no anchor; put text that begins with * in quotes`);
      const isWholeSetting = ancestors.at(-2) === document.contents;
      if (isScalar(target) || (isWholeSetting && target !== document.contents)) return undefined;
      return refuse(`the alias ${name} puts a list or mapping inside another; a setting is one value or one list`);
    },
  });
  return problem;
};
