/** Known mistakes in keeping the restrictions of masters across a failover, which unit tests must find. */
import type { TestBug } from "../known-bug.ts";

const testFile = "test/cli/security/master-policy.test.ts";

export const sharedPolicyBugs: readonly TestBug[] = [
  {
    name: "a leader does not store its restrictions when it takes over",
    file: "src/core/master/leadership.ts",
    find: "  liveness.noteConfirmed(state, tx);\n  storePolicy(state, tx);",
    replace: "  liveness.noteConfirmed(state, tx);",
    testFile,
    title: "applies the restrictions of the last leader",
  },
  {
    name: "a master without ACLs ignores the stored ones",
    file: "src/cli/security/master-policy.ts",
    find: "parse(stored()?.acls)",
    replace: "parse(undefined)",
    testFile,
    title: "applies the restrictions of the last leader",
  },
];
