/** Follows the limit of open files from a Compose file to the runtime's configuration. */
import test from "ava";
import { ownHardLimits, rlimits } from "../../../src/agent/containers/oci/rlimits.ts";
import { asContainer } from "../../../src/agent/runs/run-container.ts";
import { privilegesOf } from "../../../src/frameworks/services/definitions/privileges.ts";
import { launchRequestOf } from "../../../src/frameworks/services/launch/task-info.ts";
import { translate } from "./project.ts";

const web = (keys = "") => translate(`services: { web: { image: a, ${keys} } }`).apps.web;

function limitsOf(app) {
  const { command, container } = launchRequestOf(app).task;
  const root = { config: { entrypoint: [], command: ["serve"], environment: [], workingDirectory: "", user: "" } };
  const process = { rlimits: [] };
  rlimits({ process }, asContainer({ environment: {}, sandbox: "/s" }, command, container, { root }, new Set()));
  return process.rlimits;
}

test("a Compose service may open as many files as its agent, unless it has its own limit", (t) => {
  const most = Math.min(ownHardLimits().get("RLIMIT_NOFILE"), 1_048_576);
  for (const keys of ["", "network_mode: host"]) t.deepEqual(limitsOf(web(keys)), [{ type: "RLIMIT_NOFILE", soft: most, hard: most }]);
  t.deepEqual(limitsOf(web("ulimits: { nofile: 500 }")), [{ type: "RLIMIT_NOFILE", soft: 500, hard: 500 }]);
});

test("a definition of an earlier release keeps its limit of open files, and a deploy token may raise it", (t) => {
  const { raiseOpenFileLimit: _raise, ...earlier } = web();
  t.deepEqual(limitsOf(earlier), []);
  t.deepEqual(privilegesOf(web(), "/shop"), privilegesOf(earlier, "/shop"));
});
