import test from "ava";
import { revokePerson } from "../../../src/cli/security/revoke-access.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";

test("the tokens that a person has created are listed, also after that person's login has expired", async (t) => {
  const credentials = [
    { id: "t1", kind: "admin", principal: "spare", createdBy: "ann (platform)" },
    { id: "t2", kind: "admin", principal: "other", createdBy: "anna (platform)" },
  ];
  const operator = {
    revokeHolder: async () => "revoked",
    tokens: async () => ({ credentials }),
    identities: async () => ({ credentials: [] }),
    findFramework: () => Promise.reject(new MesarchError("not_found", "there is no such framework")),
  };
  const notes: string[] = [];
  await revokePerson({ operator, config: { timeout: 1_000 }, note: (line: string) => notes.push(line) }, "ann", {});
  t.regex(notes.join("\n"), /ann has created these tokens for others.*\n {2}t1 admin spare\nrevoked$/);
});
