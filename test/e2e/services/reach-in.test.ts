/** `service forward` and `service cp` with plain commands on a secured cluster. As root, the tenant's tasks run as `daemon`. */
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import * as fs from "node:fs";
import { connect, createServer } from "node:net";
import { userInfo } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import test from "ava";
import { taskLocation } from "../../../src/cli/task/task-session.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Linux, Root } from "../../support/prerequisites.ts";
import { tenantCluster } from "../../support/clusters/tenant-cluster.ts";
import { startServices } from "../../support/clusters/web-service.ts";

const USER = Root.missing ? userInfo().username : "daemon";
/** It greets with its task id, echoes, and answers the end of its input with "bye". It needs no file that only root may read. */
const SERVER = `use IO::Socket::INET; $SIG{CHLD} = "IGNORE";
  $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1:$ENV{PORT0}", Listen => 64, ReuseAddr => 1) or die $!;
  while (1) {
    $client = $server->accept or next;
    unless (fork) {
      print $client "$ENV{MESOS_TASK_ID}\\n";
      print $client $data while sysread $client, $data, 65536;
      print $client "bye";
      exit;
    }
    close $client;
  }`;

let secured, services, local;
const as = (name, ...args) => secured.as(name, "service", ...args);
const cp = (...args) => as("bob", "cp", ...args);
const sha = (data) => createHash("sha256").update(data).digest("hex");
async function succeed(...args) {
  const { code, out, err } = await as("bob", ...args);
  if (code !== 0) throw new Error(err);
  return out.trim();
}
const startAgent = () => secured.agent.start(["--no-operator-exec", `--audit-log=${secured.file("agent-audit")}`]);
const inside = (script) => succeed("exec", "bob/echo", "--", script);

async function forward(t, name, ...args) {
  const command = secured.cluster.cli("service", "forward", `--identity=${secured.file(name)}`, "-o", "json", "--timeout=1m", "bob/echo", ...args);
  t.teardown(() => secured.cluster.kill(command));
  const { ports } = await eventually("the local ports", () => JSON.parse(command.text));
  return { command, ports, open: (index = 0) => connect({ host: "127.0.0.1", port: ports[index].localPort, allowHalfOpen: true }) };
}

/** Returns the greeting, and what follows it. */
async function exchange(socket, data = Buffer.alloc(0)) {
  const all = await buffer(socket.end(data));
  return [String(all.subarray(0, all.indexOf("\n"))), all.subarray(all.indexOf("\n") + 1)] as const;
}

function controlGroupsOfCopies() {
  return fs.globSync("/proc/[0-9]*").flatMap((process) => {
    try {
      return fs.readFileSync(`${process}/cmdline`, "utf8").includes("copy-worker") ? fs.readFileSync(`${process}/cgroup`, "utf8").trim() : [];
    } catch {
      return [];
    }
  });
}

test.before(async () => {
  const clusterOptions = { resources: "cpus:4;mem:4096;disk:4096;ports:[32700-32759]" };
  secured = await tenantCluster({ clusterOptions });
  local = secured.file("local");
  fs.mkdirSync(local);
  fs.chmodSync(secured.cluster.directory, 0o755);
  await secured.cluster.kill(secured.agent);
  startAgent();
  services = await startServices(secured.cluster, `--identity=${await secured.login("framework", "services", "--role=%")}`);
  await secured.login("framework", "bob", `--user=${USER}`);
  await secured.login("framework", "eve");
  await secured.login("operator", "otto");
  const definition = {
    ...{ id: "bob/echo", role: "bob", args: ["perl", "-e", SERVER], user: USER, cpus: 0.5, mem: 64 },
    portDefinitions: [
      { port: 0, name: "echo" },
      { port: 0, name: "unused" },
    ],
    healthChecks: [{ protocol: "TCP", delaySeconds: 0, intervalSeconds: 0.5, gracePeriodSeconds: 60 }],
    container: { volumes: [{ containerPath: "data", mode: "RW", persistent: { size: 200 } }] },
  };
  fs.writeFileSync(secured.file("echo.json"), JSON.stringify(definition));
  await succeed("apply", secured.file("echo.json"), "--timeout=2m");
});
test.after.always(() => secured?.[Symbol.asyncDispose]());

test.serial("concurrent connections carry large binary streams, and each direction ends by itself", async (t) => {
  const { open } = await forward(t, "bob", "echo");
  const streams = [20_000_000, 3_000_000, 70_000, 1, 0].map((size) => randomBytes(size));
  const echoes = await Promise.all(streams.map(async (data) => sha((await exchange(open(), data))[1])));
  t.deepEqual(
    echoes,
    streams.map((data) => sha(Buffer.concat([data, Buffer.from("bye")]))),
  );
});

test.serial("a client that does not read is slowed down, and does not delay the others", async (t) => {
  const { open } = await forward(t, "bob", "echo");
  const stalled = open();
  const chunk = Buffer.alloc(1 << 20);
  let accepted = 0;
  const write = () => stalled.write(chunk, (error) => error || (++accepted < 1_000 && write()));
  write();
  // It has stalled when nothing more is accepted in the time of another client's whole exchange.
  for (let before = -1; before !== accepted;) {
    before = accepted;
    t.is(String((await exchange(open()))[1]), "bye");
  }
  stalled.destroy();
  t.true(accepted < 200, `${accepted} MiB`);
});

test.serial.skipIf(Root.missing)("the connection to the task belongs to the task's user, not to the agent", async (t) => {
  const { open, ports } = await forward(t, "bob", "echo");
  const socket = open();
  await once(socket, "data");
  const peer = `0100007F:${ports[0].port.toString(16).toUpperCase()}`;
  const rows = fs.readFileSync("/proc/net/tcp", "latin1").split("\n");
  const users = rows.map((row) => row.trim().split(/\s+/)).flatMap((row) => (row[2] === peer && row[3] === "01" ? row[7] : []));
  t.true(users.includes(await inside("id -u")));
  socket.destroy();
});

test.serial("a new connection goes to the replacement, and a closed port is reported", async (t) => {
  const { open, command } = await forward(t, "bob", "echo", "unused");
  const [before] = await exchange(open());
  await succeed("restart", "bob/echo", "--timeout=2m");
  const [after] = await exchange(open());
  t.not(after, before);
  t.is(after, await inside("echo $MESOS_TASK_ID"));
  await t.throwsAsync(buffer(open(1)), { code: "ECONNRESET" });
  await command.stderr.until("both notes", (lines) => /new connections go to[^]*nothing listens on port \d+/.test(lines.join("\n")));
  command.kill("SIGINT");
  t.like(await command.exited, { code: 130 });
});

test.serial("another program's port on the host is refused, and so is a local port in use", async (t) => {
  let connections = 0;
  await using other = createServer(() => void (connections += 1));
  await once(other.listen(0, "127.0.0.1"), "listening");
  const { port } = other.address() as any;
  t.regex((await as("bob", "forward", "bob/echo", `0:${port}`)).err, /port \d+ is not one of its own/);
  t.regex((await as("bob", "forward", "bob/echo", `${port}:echo`)).err, /the local port 127.0.0.1:\d+ is in use/);
  t.regex((await as("bob", "forward", "bob/echo")).err, /has several ports\nChoose one of: echo/);
  t.is(connections, 0);
});

test.serial("a directory goes into a volume as the task's user, and comes back whole", async (t) => {
  const data = randomBytes(80_000_000);
  fs.mkdirSync(join(local, "seed/sub"), { recursive: true });
  fs.writeFileSync(join(local, "seed/sub/large"), data);
  fs.symlinkSync("sub/large", join(local, "seed/link"));
  const task = await inside("echo $MESOS_TASK_ID");
  t.regex(await cp(join(local, "seed"), "bob/echo:data").then(({ err }) => err), /^(copying: .*\n)*copied 2 files, .* to \/bob\/echo:\/.*\/seed\n$/);
  t.regex(await inside("ls -l data/seed/sub/large"), new RegExp(` ${USER} `));
  t.like(JSON.parse(await succeed("cp", "-o", "json", "bob/echo:data/seed", join(local, "back"))), { files: 2, bytes: data.length });
  t.is(sha(fs.readFileSync(join(local, "back/link"))), sha(data));
  t.is(await inside("echo $MESOS_TASK_ID"), task, "a file larger than the memory limit does not end the task");
});

test.serial("a copy can do only what the task's user can", async (t) => {
  await inside("mkdir -p data/some/closed; echo a > data/some/open; echo b > data/some/secret; chmod 0 data/some/secret; chmod 555 data/some/closed");
  const partly = await cp("bob/echo:data/some", local);
  t.is(partly.code, 1);
  t.regex(partly.err, /not copied: .*\/secret cannot be read: permission denied.*\ncopied 1 file/);
  const denied = await cp(join(local, "seed/sub/large"), "bob/echo:data/some/closed");
  t.is(denied.code, 4);
  t.regex(denied.err, /instance 0 of \/bob\/echo: .*closed\/large cannot be written: permission denied/);
  t.is((await cp("bob/echo:/no/such", local)).code, 3);
  t.regex((await cp(join(local, "missing"), "bob/echo:")).err, /^error: \/.*missing cannot be read/);
});

test.serial("a copy counts for the task's limits, and leaves no partial file if its client disappears", async (t) => {
  fs.closeSync(fs.openSync(join(local, "huge"), "w"));
  fs.truncateSync(join(local, "huge"), 2 ** 33);
  const directory = await inside("mkdir data/cut; echo old > data/cut/huge; cd data/cut; pwd -P");
  const command = secured.cluster.cli("service", "cp", `--identity=${secured.file("bob")}`, join(local, "huge"), "bob/echo:data/cut");
  await eventually("the temporary file", () => fs.readdirSync(directory).length === 2);
  if (!Linux.missing) t.true(controlGroupsOfCopies().includes(await inside("cat /proc/self/cgroup")));
  await secured.cluster.kill(command);
  await eventually("its removal", () => fs.readdirSync(directory).length === 1);
  t.is(fs.readFileSync(join(directory, "huge"), "utf8"), "old\n");
});

test.serial("the agent refuses other tenants, and operators if it runs with --no-operator-exec, and audits both outcomes", async (t) => {
  for (const args of [
    ["forward", "bob/echo", "echo"],
    ["cp", "bob/echo:stdout", local],
    ["cp", secured.file("echo.json"), "bob/echo:"],
  ]) {
    const refused = await as("otto", ...args);
    t.is(refused.code, 4);
    t.regex(refused.err, /operator-exec/);
    t.not((await as("eve", ...args)).code, 0);
  }
  const task = await secured.operator.task(await inside("echo $MESOS_TASK_ID"));
  const { agent, containerId } = taskLocation(task);
  using asEve = await secured.operatorOf("eve").containersAt(agent);
  await t.throwsAsync(asEve.channel(containerId, { kind: "copyOut", path: "stdout" }, new AbortController().signal), { code: "refused" });
  const audit = await eventually("the audit log", () => /eve/.exec(fs.readFileSync(secured.file("agent-audit"), "utf8"))?.input);
  for (const entry of [/bob.*FORWARD_PORT/, /bob.*COPY_IN.*data/, /otto.*COPY_OUT.*403/, /eve.*COPY_OUT.*403/]) t.regex(audit, entry);
});

test.serial("a caller's copies are bounded, and ended ones make room", async (t) => {
  const { agent, containerId } = taskLocation(await secured.operator.task(await inside("echo $MESOS_TASK_ID")));
  using asBob = await secured.operatorOf("bob").containersAt(agent);
  const all = new AbortController();
  const open = () => asBob.channel(containerId, { kind: "copyIn", path: ".", name: "a" }, AbortSignal.any([all.signal]));
  const openMany = async () => {
    for (let count = 0; count < 12; count += 1) await open();
  };
  await t.throwsAsync(openMany(), { code: "exhausted" });
  all.abort();
  await eventually("room for a copy", async () => (await cp("bob/echo:stdout", local)).code === 0);
});

test.serial("new connections work without the services framework, and after a restart of the agent", async (t) => {
  const { open } = await forward(t, "bob", "echo");
  const [task] = await exchange(open());
  await secured.cluster.kill(services.process, secured.agent);
  const waiting = exchange(open());
  startAgent();
  t.is((await waiting)[0], task);
  services.process.start();
  await eventually("the services framework", () => inside("true"));
});

test.serial("a revocation ends the open connections and the command", async (t) => {
  const { open, command } = await forward(t, "bob", "echo");
  const socket = open();
  await once(socket, "data");
  const closed = once(socket, "error");
  await secured.admin("identity", "revoke", "--principal=bob");
  t.like((await closed)[0], { code: "ECONNRESET" });
  t.like(await command.exited, { code: 4 });
  t.regex(command.stderr.items.join("\n"), /revoked/);
});
