/** A wrong file can have a problem in each of its lines. The first ones show the cause. */
export const MAX_LISTED_PROBLEMS = 100;

/** Returns the first lines of a list of problems, and one that counts the others. */
export function abridge(lines: readonly string[]): readonly string[] {
  const omitted = lines.length - MAX_LISTED_PROBLEMS;
  return omitted > 0 ? [...lines.slice(0, MAX_LISTED_PROBLEMS), `and ${omitted} more`] : lines;
}
