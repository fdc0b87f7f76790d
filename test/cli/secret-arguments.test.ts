import test from "ava";
import { endpointWithoutSecrets } from "../../src/util/base/redaction.ts";
import { redactArguments } from "../../src/cli/secret-arguments.ts";
import { MesarchProcess } from "../support/clusters/mesarch-process.ts";

test("secrets are removed from arguments in each spelling, and other arguments stay", (t) => {
  for (const [given, shown] of [
    ["agent --join-token a.b.c --ip ::", "agent --join-token (hidden) --ip ::"],
    ["agent —join-token=a.b.c", "agent —join-token=(hidden)"],
    ["agent --join-token /etc/token", "agent --join-token /etc/token"],
    ['agent --docker-config {"auths":{}}', "agent --docker-config (hidden)"],
    ["master --zk=zk://ann:hunter2@z1:2181,z2:2181/m", "master --zk=zk://z1:2181,z2:2181/m"],
    ["master --jwt-keys https://id.example/keys?key=hunter2", "master --jwt-keys https://id.example/keys?…"],
    ["notify add a --slack https://chat.example/hunter2 --webhook=@file", "notify add a --slack (hidden) --webhook=@file"],
    ["notify add a --smtp smtp://ann:hunter2@mail.example", "notify add a --smtp smtp://mail.example"],
    ["login eyJhbGc.e30.hunter2", "login (hidden)"],
    ["run --env A=hunter2 -e B=hunter2 -eC=hunter2 --env=D=hunter2", "run --env A=(hidden) -e B=(hidden) -eC=(hidden) --env=D=(hidden)"],
  ] as const) {
    t.is(redactArguments(given.split(" ")).join(" "), shown);
  }
});

test("an endpoint is shown without a password that contains a slash", (t) => {
  t.is(endpointWithoutSecrets("https://ann:hunter/2@otel.example/v1?key=1"), "https://otel.example/v1");
  t.is(endpointWithoutSecrets("ann:hunter/2@otel.example:4317"), "otel.example:4317");
});

test("the process list does not show a secret that the command received", async (t) => {
  const program = `const { takeArguments } = await import("./src/cli/secret-arguments.ts");
    console.log(takeArguments().join(" "));
    process.stdout.write((await import("node:fs")).readFileSync("/proc/self/cmdline"));`;
  const child = new MesarchProcess(["main", "agent", "--join-token", "a.hunter2.c"], {}, ["--input-type=module", "-e", program]).start();
  await child.stdout.until("both command lines", (parts) => parts.join("").includes("\0"));
  await child.exited;
  t.is(child.text.replaceAll("\0", ""), "agent --join-token a.hunter2.c\nmesarch agent --join-token (hidden)");
});
