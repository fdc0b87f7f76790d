/** The crash of the user's framework. It is not in the catalogue of `--nemesis all`, because not every framework is meant to survive it. */
import { type FaultKind, NobodyToStrike } from "../nemesis/fault.ts";
import { KILL_USER_FRAMEWORK } from "./activity.ts";

export const killUserFramework: FaultKind = {
  name: KILL_USER_FRAMEWORK,
  about: "KILL to the command of --framework, which is then started again; only if --nemesis names it",
  needs: [],
  lastsMs: [2_000, 6_000],
  answersAfter: "strike",
  async strike({ userFramework }) {
    if (userFramework === undefined || !(await userFramework.kill())) throw new NobodyToStrike("running command of --framework");
    return { targets: ["framework/user"], undo: () => userFramework.restart() };
  },
};
