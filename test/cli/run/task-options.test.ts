import test from "ava";
import { runCli } from "../../../src/cli/program.ts";
import { buildTask, parsePorts } from "../../../src/cli/run/task-options.ts";
import { redactArguments } from "../../../src/cli/secret-arguments.ts";
import { memoryIo } from "../../support/fakes/memory-io.ts";

const health = { healthHttp: "/up", healthTcp: false, healthInterval: 1_000, healthTimeout: 1_000, healthGrace: 0, healthFailures: 0 };

test("chosen ports reach the variables, the mappings, the resources and the health check", (t) => {
  const ports = parsePorts(["auto", "ADMIN=31005"], ["80", "31009:53/udp"]);
  t.deepEqual(
    ports.map(({ port }) => port),
    [0, 31009, 0, 31005],
  );
  const task = buildTask({ command: "true" }, { ports, health }, [31001, 31009, 31002, 31005]);
  t.like(task.command!.environment!.variables, [
    { name: "PORT", value: "31002" },
    { name: "ADMIN", value: "31005" },
  ]);
  t.like(task.container!.networkInfos[0]!.portMappings, [
    { hostPort: 31001, containerPort: 80 },
    { hostPort: 31009, protocol: "udp" },
  ]);
  t.deepEqual(
    task.resources.at(-1)!.ranges!.range.map(({ begin }) => begin),
    [31001n, 31009n, 31002n, 31005n],
  );
  t.like(task.healthCheck, { http: { port: 80, path: "/up" }, consecutiveFailures: 2 ** 32 - 1 });
  t.like(buildTask({ command: "true" }, { ports: parsePorts(["0"], []), health }, [31007]), {
    healthCheck: { http: { port: 31007 } },
    container: undefined,
  });
});

test("wrong options are rejected before the cluster is contacted, and no message shows a secret", async (t) => {
  const cases = {
    "--secret KEY=hunter2": /visible to other users/,
    "--secret hunter2": /not set/,
    "--secret KEY=@/dev/null": /empty/,
    "--secret KEY --env KEY=1": /KEY is set more than once/,
    "--port auto --port 80": /sets PORT twice/,
    "--port A=70000": /must be auto/,
    "--cpus 2 --cpu-limit 1": /less than --cpus/,
    "--health-http /": /has no port/,
    "--health-http up --port auto": /must begin with \//,
    "--health-tcp --health-cmd true": /only one/,
    "--health-interval 1s": /needs --health-cmd/,
  };
  for (const [flags, message] of Object.entries(cases)) {
    const io = memoryIo({ KEY: "hunter2", MESARCH_MASTERS: "127.0.0.1:1" });
    t.is(await runCli(["run", ...flags.split(" "), "sleep 1"], io), 64, flags);
    t.regex(io.err(), message);
    t.notRegex(io.err(), /hunter2/);
  }
});

test("a secret that is given as a value is removed from the process's command line", (t) => {
  t.deepEqual(redactArguments(["--secret", "A=hunter2", "--secret=B=hunter2", "--secret", "C=@file"]), [
    "--secret",
    "A=(hidden)",
    "--secret=B=(hidden)",
    "--secret",
    "C=@file",
  ]);
});
