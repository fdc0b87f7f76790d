/** Follows the key `logging` from a Compose file to the script that starts the container. */
import test from "ava";
import { launchScript } from "../../../src/agent/containers/monitor/launch-script.ts";
import { asContainer } from "../../../src/agent/runs/run-container.ts";
import { oneOffAppOf } from "../../../src/frameworks/services/launch/one-off.ts";
import { launchRequestOf } from "../../../src/frameworks/services/launch/task-info.ts";
import { translate } from "./project.ts";

const withLogging = (logging: string) => translate(`services: { web: { image: a, logging: ${logging} } }`);

function discardsOutput(app): boolean {
  const { command, container } = launchRequestOf(app).task;
  const root = { config: { entrypoint: [], command: ["serve"], environment: [], workingDirectory: "", user: "" } };
  const spec = asContainer({ environment: {}, sandbox: "/s" }, command, container, { root }, new Set());
  return launchScript(spec, {}).endsWith(" > /dev/null 2>&1\n");
}

test("the logging driver none discards the output of instances, but not that of one-off commands", (t) => {
  const { apps, warnings } = withLogging("{ driver: none }");
  t.true(discardsOutput(apps.web));
  t.false(discardsOutput(oneOffAppOf(apps.web, { args: ["ls"], timeLimitSeconds: 1 })));
  t.notRegex(warnings.join("\n"), /logging/);
});

test("any other logging keeps the output, with a warning", (t) => {
  for (const logging of ["{ driver: syslog }", "{ driver: null }", "{ options: { max-size: 1m } }"]) {
    const { apps, warnings } = withLogging(logging);
    t.false(discardsOutput(apps.web));
    t.regex(warnings.join("\n"), /logging: has no effect/);
  }
});
