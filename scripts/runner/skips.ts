/** Skipped tests: how their reasons travel through AVA's output, and how they are summarized. */

/** Separates the title of a skipped test from the prerequisite that is missing. */
export const SKIP_TITLE = " — needs ";
/** Starts the log line of a test that found a prerequisite missing while it ran. */
export const SKIP_LOG = "skipped: needs ";

export interface Skip {
  readonly title: string;
  readonly missing: string | undefined;
}

/** Lists each reason with its number of tests, and below it their files. */
export function summarizeSkips(skips: readonly Skip[]): string[] {
  const groups = [...Map.groupBy(skips, reasonOf)].sort(([, a], [, b]) => b.length - a.length);
  return groups.flatMap(([reason, tests]) => {
    const files = Map.groupBy(tests, ({ title }) => title.replace(/(.*) › .*/, "$1"));
    return [`${tests.length} skipped: ${reason}`, ...[...files].map(([file, { length }]) => `${String(length).padStart(6)}  ${file}`)];
  });
}

export function reasonOf({ missing }: Skip): string {
  return missing === undefined ? "no reason given" : `needs ${missing}`;
}

/** Each line of `list` is the start of a title, then " — needs ", then the prerequisite. Other lines allow nothing. */
export function isAllowed({ title, missing }: Skip, list: string): boolean {
  if (missing === undefined) return false;
  return list.split("\n").some((line) => {
    const [start, prerequisite] = line.split(SKIP_TITLE);
    return title.startsWith(start!) && prerequisite === missing;
  });
}
