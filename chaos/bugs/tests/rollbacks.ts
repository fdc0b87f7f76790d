/** A known mistake for each protection that a rollback keeps. */
import type { TestBug } from "../known-bug.ts";

const SOURCES = "src/frameworks/services";
const TESTS = "test/frameworks/services";

function inDecision(name: string, title: string, file: string, find: string, replace: string): TestBug {
  return { name, title, testFile: `${TESTS}/definitions/rollback-protections.test.ts`, file: `${SOURCES}/definitions/${file}`, find, replace };
}

function inMachine(name: string, title: string, file: string, find: string, replace: string): TestBug {
  return { name, title, testFile: `${TESTS}/machine/changes/rollback-edits.test.ts`, file: `${SOURCES}/machine/${file}`, find, replace };
}

const PROPERTY = "loses no protection of either version";

export const rollbackBugs: readonly TestBug[] = [
  inDecision("a rollback drops a protected route", PROPERTY, "rollback-routes.ts", "if (isProtected(route) || (", "if (("),
  inDecision("a rollback restores an old password", PROPERTY, "rollback-routes.ts", "preferred.basicAuth ?? other.basicAuth", "other.basicAuth"),
  inDecision("a rollback opens a second host name", PROPERTY, "rollback-routes.ts", "if (found.length === 0) return true;", "return true;"),
  inDecision("a rollback turns TLS off", PROPERTY, "rollback-routes.ts", "if (source === undefined) return;", "return;"),
  inDecision(
    "a rollback opens outbound connections",
    "stricter isolation",
    "rollback-protections.ts",
    "outbound: current.outbound ?? ",
    "outbound: ",
  ),
  inMachine("a rollback restores its target whole", "keeps a protected route", "changes/rollback-edits.ts", "undone.size === 0", "true"),
  inMachine(
    "a repeated rollback undoes itself",
    "recognized after a takeover",
    "changes/repeats.ts",
    "return requestId !== undefined &&",
    "return false &&",
  ),
  inMachine("a rollback repeats a release step", "neither the release step", "changes/rollback-edits.ts", ", basedOn: edit.runVersion", ""),
  {
    name: "a rollback destroys a copy that was added since",
    title: "a rollback destroys no copy",
    testFile: `${TESTS}/machine/volumes/stories/stories.test.ts`,
    file: `${SOURCES}/definitions/rollback-protections.ts`,
    find: "if (!protectsData(current.durability)) return app;",
    replace: "return app;",
    breaks: ["I72"],
  },
];
