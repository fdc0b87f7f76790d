/** Known mistakes in the return of a secret after a rollback. */
import type { TestBug } from "../known-bug.ts";

const testFile = "test/frameworks/services/machine/secrets/secrets.test.ts";

function bug(name: string, title: string, file: string, find: string, replace: string): TestBug {
  return { name, testFile, title, file: `src/frameworks/services/machine/secrets/${file}`, find, replace };
}

export const secretBugs: readonly TestBug[] = [
  bug("a rollback restores a route's passwords", "never return", "released-secrets.ts", "(app, name) !== undefined", "(app, name) === null"),
  bug("the first service that works confirms a secret", "all of its services", "released-secrets.ts", " && !released.some(isUnfinished)", ""),
  bug(
    "a second failed release replaces the kept secret",
    "another failed release",
    "secrets.ts",
    "if (kept !== undefined) return",
    "if (false) return",
  ),
];
