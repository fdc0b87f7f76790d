/** Known mistakes about ids and the rights of identities, which unit tests must find. */
import type { TestBug } from "../known-bug.ts";

export const idBugs: readonly TestBug[] = [
  {
    name: "the id of a forgotten task selects a task with a longer number",
    file: "src/core/registry/lookup.ts",
    find: "isSameSeries(id, taskIdOf(found.record))",
    replace: "false",
    testFile: "test/core/master/operator/forgotten-ids.test.ts",
    title: "has left the history",
  },
  {
    name: "a leader does not store its restrictions when it takes over",
    file: "src/core/master/leadership.ts",
    find: "  liveness.noteConfirmed(state, tx);\n  storePolicy(state, tx);",
    replace: "  liveness.noteConfirmed(state, tx);",
    testFile: "test/cli/security/master-policy.test.ts",
    title: "applies the restrictions of the last leader",
  },
  {
    name: "a master without ACLs ignores the stored ones",
    file: "src/cli/security/master-policy.ts",
    find: "parse(stored()?.acls)",
    replace: "parse(undefined)",
    testFile: "test/cli/security/master-policy.test.ts",
    title: "applies the restrictions of the last leader",
  },
];
