// Works on problems that are already in words, so the dashboard and the CLI can use it.
import type { Problem } from '../../../ports/monitoring.js';

/** For a reader, a cause stands for its consequences. */
export const withoutConsequences = (problems: readonly Problem[]): Problem[] =>
  problems.filter(({ cause }) => !problems.some(({ id }) => id === cause));

/** Joins the lists of several members. Only the first supplies the verdicts, so that these come from one state. */
export const combineProblems = (lists: readonly (readonly Problem[])[]): Problem[] => {
  const all = lists.flatMap((list, at) => list.filter(({ nodeIds }) => at === 0 || nodeIds.length > 0));
  const distinct = Array.from(Map.groupBy(all, ({ id }) => id).values(), ([first]) => first!);
  return distinct.sort((a, b) => Number(b.isCritical) - Number(a.isCritical));
};
