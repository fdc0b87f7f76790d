import { execFileSync } from "node:child_process";
import test from "ava";
import { SYSTEM_PATH } from "../../../../src/util/programs/environment.ts";
import { probeTools } from "../../../../src/agent/containers/host/host-tools.ts";
import { launchScript } from "../../../../src/agent/containers/monitor/launch-script.ts";
import { missingUnless } from "../../../support/prerequisites.ts";

const tools = await probeTools(SYSTEM_PATH);
const Host = { missing: missingUnless(tools.envExpands, "env with the option -S") };
const command = { shell: false, value: "/usr/bin/env", arguments: ["/usr/bin/env", "-0"] } as const;
const environment = { "a.b": "hunter2 'x' \"y\" ${HOME} \\_ #\n", "-i": "", UID: "hunter2", _M0: "kept" };

test.skipIf(Host.missing)("variables that a shell cannot export reach the command without being arguments", (t) => {
  const script = launchScript({ command, environment } as never, tools);
  const received = execFileSync("/bin/sh", { input: script, env: {}, encoding: "utf8" }).split("\0");
  for (const [name, value] of Object.entries(environment)) t.true(received.includes(`${name}=${value}`), name);
  t.deepEqual(
    received.filter((each) => each.startsWith("_M")),
    ["_M0=kept"],
  );
  for (const terminal of [undefined, { rows: 24, columns: 80 }]) {
    const whole = launchScript({ command, environment, terminal } as never, tools);
    t.notRegex(whole.slice(whole.indexOf("\nexec ")), /hunter2/);
  }
});
