/** Checks against servers in a network namespace that has no connection to the host. */
import test from "ava";
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readlinkSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { probeHttp } from "../../../src/agent/health-checks/http.ts";
import { connectorIn, RELAYS } from "../../../src/agent/health-checks/namespace-connector.ts";
import { SocketTables } from "../../../src/agent/health-checks/socket-tables.ts";
import { probeTcp } from "../../../src/agent/health-checks/tcp.ts";
import { env } from "../networks/isolated-host.ts";
import { eventually } from "../../support/time/eventually.ts";
import { selfSigned } from "../../support/self-signed.ts";
import { missingUnless, Root } from "../../support/prerequisites.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";

const SETUP = 'ip link set lo up && ip address add 10.55.0.7/32 dev lo && ip address add fd55::7/128 dev lo nodad && exec "$@"';
const Namespaces = {
  missing:
    Root.missing ??
    missingProgram("ip") ??
    missingUnless(spawnSync("unshare", ["--net", "sh", "-c", SETUP, "sh", "true"], { env }).status === 0, "network namespaces"),
};
const inNamespace = test.serial.skipIf(Namespaces.missing);
const forEver = new AbortController().signal;

/** The status of /host is 200 if the Host header names the address that was reached. */
const SERVERS = `
  const answer = ({ url, headers, socket }, response) => {
    if (url === "/hang") return console.log("hanging");
    if (url === "/large") return response.end(Buffer.alloc(8 << 20));
    if (url === "/unframed") return socket.end("HTTP/1.0 201 Created\\r\\n\\r\\nbody");
    if (url === "/away") return response.writeHead(302, { location: "http://localhost:80/host" }).end();
    response.writeHead(headers.host.includes(socket.localAddress) ? 200 : 202).end();
  };
  const tls = { cert: fs.readFileSync("cert.pem"), key: fs.readFileSync("key.pem") };
  const servers = [[80, "127.0.0.1"], [81, "10.55.0.7"], [82, "::1"], [83, "fd55::7"]].map((at) => http.createServer(answer).listen(...at));
  servers.push(https.createServer(tls, answer).listen(443, "127.0.0.1"));
  Promise.all(servers.map((server) => events.once(server, "listening"))).then(() => console.log("ready"));
  process.stdin.resume().on("end", () => process.exit());`;

let directory: string;
let holder: ChildProcess;

test.before(async () => {
  if (Namespaces.missing) return;
  directory = await mkdtemp(join(tmpdir(), "mesarch-relay-"));
  await selfSigned(directory);
  holder = spawn("unshare", ["--net", "sh", "-c", SETUP, "sh", process.execPath, "-e", SERVERS], {
    env,
    cwd: directory,
    stdio: ["pipe", "pipe", "inherit"],
  });
  await once(holder.stdout!, "data");
});

test.after.always(async () => {
  if (Namespaces.missing) return;
  holder.stdin!.end();
  await once(holder, "exit");
  await rm(directory, { recursive: true });
});

function relaysLeft(): string[] {
  const namespaceOf = (pid: string): string | undefined => {
    try {
      return readlinkSync(`/proc/${pid}/ns/net`);
    } catch {
      return undefined;
    }
  };
  const own = namespaceOf(String(holder.pid));
  return readdirSync("/proc").filter((pid) => pid !== String(holder.pid) && namespaceOf(pid) === own);
}

for (const [name, relay] of Object.entries(RELAYS)) {
  const connector = () => connectorIn({ path: `/proc/${holder.pid}/ns/net`, addresses: ["10.55.0.7", "fd55::7"] }, relay);

  inNamespace(`${name}: HTTP checks reach servers on the loopback address and on the task's own addresses`, async (t) => {
    const codes = {
      "http://127.0.0.1/host": 200,
      "http://127.0.0.1:81/host": 200,
      "http://[::1]:82/host": 200,
      "http://[::1]:83/host": 200,
      "https://127.0.0.1/host": 200,
      "http://127.0.0.1:81/away": 202,
      "http://127.0.0.1/unframed": 201,
      "http://127.0.0.1/large": 200,
    };
    for (const [url, code] of Object.entries(codes)) t.deepEqual(await probeHttp(url, connector(), forEver), { kind: "answered", code }, url);
    t.like(await probeHttp("https://127.0.0.1:80/", connector(), forEver), { kind: "failed" });
    await eventually("the end of all relays", () => relaysLeft().length === 0);
  });

  inNamespace(`${name}: a TCP check uses only the addresses of its protocol`, async (t) => {
    t.deepEqual(await probeTcp("127.0.0.1", 80, connector(), forEver), { kind: "connected" });
    t.deepEqual(await probeTcp("::1", 83, connector(), forEver), { kind: "connected" });
    const finding = await probeTcp("::1", 81, connector(), forEver);
    t.regex(finding.kind === "refused" ? finding.reason : "", /^no connection to port 81: .*refused/i);
    await eventually("the end of all relays", () => relaysLeft().length === 0);
  });

  inNamespace(`${name}: a check that is cancelled leaves no process`, async (t) => {
    const stop = new AbortController();
    const finding = probeHttp("http://127.0.0.1/hang", connector(), stop.signal);
    await once(holder.stdout!, "data");
    t.not(relaysLeft().length, 0);
    stop.abort(new Error("timed out"));
    await t.throwsAsync(finding, { message: "timed out" });
    await eventually("the end of all relays", () => relaysLeft().length === 0);
  });
}

test("if the namespace cannot be entered, a check connects from the host, and without an address it has no result", async (t) => {
  const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  t.teardown(() => void server.close());
  await once(server, "listening");
  const check = (addresses: string[]) =>
    probeTcp("127.0.0.1", (server.address() as AddressInfo).port, connectorIn({ path: "/dev/null", addresses }), forEver);
  t.deepEqual(await check(["127.0.0.1"]), { kind: "connected" });
  await t.throwsAsync(check([]), { code: "unavailable", message: /cannot enter the task's network/ });
});

inNamespace("7.7 the listening sockets of a namespace are listed with their addresses", async (t) => {
  const tables = new SocketTables();
  const sockets = await tables.inNamespace(`/proc/${holder.pid}/ns/net`, forEver);
  t.deepEqual(sockets.map(({ address, port }) => `${port} ${address}`).sort(), [
    "443 127.0.0.1",
    "80 127.0.0.1",
    "81 10.55.0.7",
    "82 ::1",
    "83 fd55::7",
  ]);
  t.deepEqual(await tables.inNamespace(join(directory, "missing"), forEver), []);
});
