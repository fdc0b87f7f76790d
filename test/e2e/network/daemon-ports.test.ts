/** Tasks that wait for the ports of daemons, on an isolated host that `mesarch setup` has prepared. */
import test from "ava";
import { ContainerHosts, installContainerTools } from "../../support/hosts/container-tools.ts";
import { eventually } from "../../support/time/eventually.ts";
import { type IsolatedHost, isolatedHosts } from "../../support/hosts/isolated-hosts.ts";

/** Arguments: protocol, address, port. It retries until it has the port, ignores SIGTERM, and then creates a file. */
const SQUATTER = `
  const [protocol, host, port] = process.argv.slice(2);
  const mark = (state) => require("fs").writeFileSync("/var/tmp/" + [state, protocol, port].join("-"), String(process.pid));
  process.on("SIGTERM", () => {});
  (function take() {
    const socket = protocol === "tcp" ? require("net").createServer() : require("dgram").createSocket(host.includes(":") ? "udp6" : "udp4");
    socket.on("error", () => (socket.close(), setTimeout(take, 50))).on("listening", () => mark("holding"));
    socket.on("message", (query, from) => socket.send(query, from.port, from.address, () => {}));
    protocol === "tcp" ? socket.listen(Number(port), host) : socket.bind(Number(port), host);
  })();
  mark("waiting");`;

/** Has the same arguments, and prints whether the port answers. */
const PROBE = `
  const [protocol, host, port] = process.argv.slice(2);
  const finish = (result) => () => (console.log(result), process.exit());
  setTimeout(finish("silent"), 3000);
  if (protocol === "tcp") require("net").connect(Number(port), host, finish("answers"));
  else require("dgram").createSocket(host.includes(":") ? "udp6" : "udp4", finish("answers")).send("query", Number(port), host);`;

let host: IsolatedHost;
let end: (() => Promise<void>) | undefined;

const step = (title: string, body: (t) => Promise<void>) => test.serial.skipIf(ContainerHosts.missing)(`${title} (needs root and namespaces)`, body);
const marked = (name: string) => eventually(name, () => host.sh(`grep . /var/tmp/${name}`));

/** Resolves when the task is trying to get the port. `output` resolves when it has ended. */
async function squat(protocol: string, address: string, port: number): Promise<{ output: Promise<string> }> {
  const command = `mesarch run --mem 128 -- /run/bin/node /var/tmp/squatter.cjs ${protocol} ${address} ${port}`;
  const output = host.run(`MESARCH_IDENTITY=/root/ads.pem ${command}`).then(({ out, err }) => out + err);
  await marked(`waiting-${protocol}-${port}`);
  return { output };
}

test.before(async () => {
  if (ContainerHosts.missing) return;
  const site = await isolatedHosts(1, { runsContainers: true });
  [host] = site.hosts;
  end = site.end;
  await installContainerTools(host, ["ip6tables-save", "ip6tables-restore"]);
  host.write("/etc/mesarch/master.yaml", "warm-up: false\npeer-silence: 3s\nlease-ttl: 15s\n");
  host.write("/etc/mesarch/etcd.yaml", "heartbeat-interval: 200\nelection-timeout: 2000\n");
  host.write("/etc/mesarch/agent.yaml", "cgroups: off\nresources: cpus:8;mem:2048\n");
  host.write("/etc/mesarch/services.yaml", "dns-port: 8054\n");
  host.write("/var/tmp/squatter.cjs", SQUATTER);
  host.write("/var/tmp/probe.cjs", PROBE);
  await host.sh("chmod 644 /var/tmp/squatter.cjs; mesarch setup --without cron,ingress");
  await host.sh("mesarch token create framework ads | MESARCH_IDENTITY=/root/ads.pem mesarch login");
});

test.after.always(() => end?.());

step("tasks lose the configured ports of a stopped daemon, and keep other ports", async (t) => {
  const [udp, tcp] = await Promise.all([squat("udp", "0.0.0.0", 8054), squat("tcp", "::", 8080), squat("udp", "0.0.0.0", 8080)]);
  await host.sh("mesarch host stop services");
  t.regex(await udp.output, /it took UDP port 8054, which belongs to this host's services daemon/);
  t.regex(await tcp.output, /it took TCP port 8080, which belongs to this host's services daemon/);
  await host.sh("mesarch host start services");
  t.is((await host.run(`kill -0 ${await marked("holding-udp-8080")}`)).code, 0);
});

step("a process that is not a task keeps a daemon's port", async (t) => {
  await host.sh("rm /var/tmp/*-udp-8054; setpriv --reuid=mesarch-t-ads node /var/tmp/squatter.cjs udp 127.0.0.2 8054 > /dev/null 2>&1 &");
  const pid = await marked("holding-udp-8054");
  await host.sh("rm /var/tmp/*-udp-8054");
  const task = await squat("udp", "127.0.0.3", 8054);
  t.regex(await task.output, /it took UDP port 8054/);
  t.is((await host.run(`kill -9 ${pid}`)).code, 0);
});

step("an agent that starts takes its own ports back", async (t) => {
  const [grpc, http] = await Promise.all([squat("tcp", "0.0.0.0", 6051), squat("tcp", "127.0.0.1", 5051)]);
  await host.sh("mesarch host stop agent");
  await Promise.all([marked("holding-tcp-6051"), marked("holding-tcp-5051")]);
  await host.sh("mesarch host start agent");
  t.regex(await grpc.output, /it took TCP port 6051, which belongs to this host's agent daemon/);
  t.regex(await http.output, /it took TCP port 5051/);
  t.is(await host.sh("cat /var/lib/mesarch/agent/http-port"), "5051");
});

step("while the agent is down, tasks cannot answer on daemons' ports, even after a reload of the firewall", async (t) => {
  const probe = (target: string) => host.sh(`node /var/tmp/probe.cjs ${target}`);
  await host.sh("rm /var/tmp/*-8054 /var/tmp/*-tcp-8080; iptables -t mangle -F; ip6tables -t mangle -F");
  await eventually("the rules", () => host.sh("iptables-save | grep 'sport 8054' && ip6tables-save | grep 'sport 8054'"));
  const tasks = await Promise.all([squat("udp", "::", 8054), squat("tcp", "::", 8080)]);
  await host.sh("mesarch host stop agent; mesarch host stop services");
  await Promise.all([marked("holding-udp-8054"), marked("holding-tcp-8080")]);
  const targets = ["udp 127.0.0.1 8054", "udp ::1 8054", `tcp ${host.address} 8080`, "tcp ::1 8080"];
  t.deepEqual(await Promise.all(targets.map(probe)), ["silent", "silent", "silent", "silent"]);
  t.is(await probe("udp 127.0.0.1 8080"), "answers");
  await host.sh("mesarch host start agent; mesarch host start services");
  for (const { output } of tasks) t.regex(await output, /belongs to this host's services daemon/);
  t.is(await probe(`tcp ${host.address} 8080`), "answers");
});

step("a master that restarts gets its default HTTP port back", async (t) => {
  const task = await squat("tcp", "0.0.0.0", 5050);
  await host.sh("mesarch host restart master");
  t.regex(await task.output, /it took TCP port 5050, which belongs to this host's master daemon/);
  t.regex(await eventually("the HTTP API", () => host.sh("ss -Htlne sport = :5050 | grep uid:$(id -u mesarch-master)")), /:5050/);
});
