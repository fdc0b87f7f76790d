/** Who may do what, as the options of a master or agent say. */
import type { Policy } from "../../core/authorization/policy.ts";
import { readAcls } from "../../core/authorization/read-acls.ts";
import { givenJson } from "../daemons/given-json.ts";
import { readAgain, type Reader } from "../daemons/read-again.ts";

export interface GivenPolicy {
  readonly acls?: string | undefined;
  readonly rootSubmissions?: boolean;
  readonly publicLeader?: boolean;
}

/** Rejects with `ConfigError`. */
export async function givenPolicy({ acls, rootSubmissions = true, publicLeader: isLeaderPublic }: GivenPolicy, reader: Reader): Promise<Policy> {
  if (acls === undefined) return { rootSubmissions, isLeaderPublic };
  const current = await readAgain({ what: "the ACLs", read: () => givenJson("acls", acls, readAcls) }, reader);
  return {
    rootSubmissions,
    isLeaderPublic,
    get acls() {
      return current();
    },
  };
}
