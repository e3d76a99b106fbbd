// The part of kubectl's JSONPath templates that deploy/kubernetes uses.
const STEP = /\.((?:\\\.|[^.[])+)|\[(\*|\d+)\]|\[\?\(@(.*?)=="(.*?)"\)\]/g;

const select = (root, path: string): unknown[] =>
  [...path.matchAll(STEP)].reduce(
    (values, [, field, index, filter, wanted]) =>
      values.flatMap((value) => {
        if (field !== undefined) return [value[field.replaceAll('\\', '')]].filter((each) => each !== undefined);
        if (filter !== undefined) return value.filter((each) => select(each, filter)[0] === wanted);
        return index === '*' ? value : [value[index]];
      }),
    [root],
  );

const textOf = (value): string => (typeof value === 'object' ? JSON.stringify(value) : String(value));

export const expandTemplate = (root, template: string): string =>
  template.replace(/\{range (.*?)\}(.*?)\{end\}|\{(".*?")\}|\{(.*?)\}/gs, (_, range, body, literal, path) => {
    if (literal !== undefined) return JSON.parse(literal);
    if (path !== undefined) return select(root, path).map(textOf).join(' ');
    return select(root, range).reduce((text, each) => text + expandTemplate(each, body), '');
  });
