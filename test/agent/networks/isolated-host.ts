/** A simulated host with only a loopback interface, in its own namespaces, so that plugins never change the machine's network. */
import { type ChildProcess, execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { MesarchError, type ErrorCode } from "../../../src/util/base/errors.ts";
import type { FirewallEvents } from "../../../src/agent/networks/firewall-repair.ts";
import type { HostNetworks, NetworksOptions } from "../../../src/agent/networks/networks.ts";
import type { JoinedNetworks, Networks, NetworkRequest } from "../../../src/core/interfaces/networks.ts";
import { eventually } from "../../support/time/eventually.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";
import { missingUnless, Root } from "../../support/prerequisites.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";

/** `scripts/test` installs the plugins and tools if the host lacks them. */
export const PLUGINS =
  ["/usr/lib/cni", join(import.meta.dirname, "../../../.tools/usr/lib/cni")].find((path) => existsSync(join(path, "bridge"))) ?? "";
export const env = { ...process.env, PATH: `${process.env["PATH"]}:${join(import.meta.dirname, "bin")}` };
/** Keeps the network and mount namespaces alive, with private directories for the state of plugins. */
const HOLD = "mount -t tmpfs tmpfs /var/lib && mount -t tmpfs tmpfs /run && ip link set lo up && echo there && exec cat";
const HOLDER = ["--net", "--mount", "sh", "-c", HOLD];

export class IsolatedHost implements AsyncDisposable {
  /** Requires root, kernel support, and the Debian packages containernetworking-plugins, iproute2 and iptables. */
  static readonly missing =
    Root.missing ??
    missingProgram("ip") ??
    missingUnless(PLUGINS !== "", "CNI plugins") ??
    missingUnless(spawnSync("unshare", HOLDER, { input: "", env }).status === 0, "network namespaces") ??
    missingUnless(spawnSync("unshare", ["--net", "iptables", "-t", "nat", "-L"], { env }).status === 0, "iptables with NAT");

  readonly directory: string;
  readonly #holder: ChildProcess;
  readonly #agents: Agent[] = [];
  readonly #servers: ChildProcess[] = [];

  private constructor(directory: string, holder: ChildProcess) {
    this.directory = directory;
    this.#holder = holder;
  }

  static async make(): Promise<IsolatedHost> {
    const directory = await mkdtemp(join(tmpdir(), "mesarch-networks-"));
    await Promise.all(["configurations", "plugins"].map((name) => mkdir(join(directory, name))));
    const holder = spawn("unshare", HOLDER, { stdio: ["pipe", "pipe", "inherit"], env });
    await once(holder.stdout, "data");
    return new IsolatedHost(directory, holder);
  }

  /** Starts an agent process. Successive agents use the same directory. */
  agent(options: Partial<NetworksOptions> = {}): Agent {
    const given: NetworksOptions = {
      directory: join(this.directory, "networks"),
      configurations: join(this.directory, "configurations"),
      plugins: `${join(this.directory, "plugins")}:${PLUGINS}`,
      ...options,
    };
    const program = join(import.meta.dirname, "agent-main.ts");
    const agent = new Agent(
      spawn("nsenter", this.#inside(process.execPath, program, JSON.stringify(given)), { stdio: ["pipe", "pipe", "inherit"], env }),
    );
    this.#agents.push(agent);
    return agent;
  }

  async configure(file: string, configuration: object | string): Promise<void> {
    const text = typeof configuration === "string" ? configuration : JSON.stringify(configuration);
    await writeFile(join(this.directory, "configurations", file), text);
  }

  /** Installs a shell script as a plugin. */
  async plugin(name: string, script: string): Promise<void> {
    await writeFile(join(this.directory, "plugins", name), `#!/bin/sh\ncd ${this.directory}\n${script}\n`, { mode: 0o755 });
  }

  /** Creates a second host, whose default route leads through this one. */
  async neighbour(ownAddress: string, itsAddress: string): Promise<{ readonly namespace: string }> {
    const namespace = join(this.directory, "neighbour");
    const script = `
      : > "$1"; unshare --net="$1" ip link set lo up
      within="nsenter --net=$1"
      $within ip link add eth0 type veth peer name up0
      $within ip link set up0 netns $$
      ip addr add "$2/24" dev up0; ip link set up0 up
      $within ip addr add "$3/24" dev eth0; $within ip link set eth0 up; $within ip route add default via "$2"`;
    await this.output("sh", "-ec", script, "sh", namespace, ownAddress, itsAddress);
    return { namespace };
  }

  /** Creates an empty file that the test's plugins can see. */
  async write(name: string): Promise<void> {
    await writeFile(join(this.directory, name), "");
  }

  has(name: string): boolean {
    return existsSync(join(this.directory, name));
  }

  async waitForFile(name: string): Promise<void> {
    await eventually(name, () => this.has(name));
  }

  /** Runs a program on this host, and returns its standard output. */
  async output(program: string, ...args: readonly string[]): Promise<string> {
    return (await promisify(execFile)("nsenter", this.#inside(program, ...args), { timeout: WAIT_TIMEOUT_MS, env })).stdout;
  }

  /** Serves `text` on a port in a run's namespace until the test ends. Resolves once the server is listening. */
  async serve({ namespace }: Pick<JoinedNetworks, "namespace">, port: number, text: string, as: readonly string[] = []): Promise<void> {
    const script = `net.createServer((socket) => socket.end(${JSON.stringify(text)})).listen(${port}, () => console.log("listening")); process.stdin.resume().on("end", () => process.exit())`;
    const server = spawn("nsenter", this.#inside("nsenter", `--net=${namespace}`, ...as, process.execPath, "-e", script), {
      stdio: ["pipe", "pipe", "inherit"],
    });
    this.#servers.push(server);
    await once(server.stdout, "data");
  }

  /** Connects from a run's namespace, or from the host, and returns the text that it receives. */
  async readFrom(from: Pick<JoinedNetworks, "namespace"> | undefined, address: string, port: number): Promise<string> {
    const where = from === undefined ? [] : ["nsenter", `--net=${from.namespace}`];
    return this.output("env", ...where, "timeout", String(WAIT_TIMEOUT_MS / 1_000), "bash", "-c", 'cat < "/dev/tcp/$0/$1"', address, String(port));
  }

  /** Lists the interfaces, firewall rules, addresses and files that runs have left behind. */
  async leftovers(): Promise<string[]> {
    const [links, rules, addresses] = await Promise.all([
      this.output("sh", "-c", "ip -o link | grep ': veth' || true"),
      this.output("sh", "-c", "iptables-save | grep -E 'id: |172.30.0' || true"),
      this.output("sh", "-c", "find /var/lib/cni -name '*.*.*.*' || true"),
    ]);
    const files = await readdir(join(this.directory, "networks")).catch(() => []);
    return [...[links, rules, addresses].flatMap((text) => text.split("\n")), ...files].filter((line) => line !== "");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const server of this.#servers) {
      server.stdin!.end();
      if (server.exitCode === null) await once(server, "exit");
    }
    for (const agent of this.#agents) await agent.kill();
    this.#holder.stdin!.end();
    await once(this.#holder, "exit");
    await rm(this.directory, { recursive: true });
  }

  #inside(...args: readonly string[]): string[] {
    return [`--target=${this.#holder.pid}`, "--net", "--mount", ...args];
  }
}

interface CallResponse {
  readonly id: number;
  readonly value: unknown;
  readonly error?: { readonly code: ErrorCode; readonly message: string; readonly remedy?: string };
}

/** A proxy for the networks of an agent process, which the test can kill. */
export class Agent implements Networks {
  readonly #process: ChildProcess;
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>();
  #calls = 0;

  constructor(process: ChildProcess) {
    this.#process = process;
    createInterface(process.stdout!).on("line", (line) => {
      const { id, value, error } = JSON.parse(line) as CallResponse;
      const { resolve, reject } = this.#waiting.get(id)!;
      if (error === undefined) resolve(value);
      else reject(new MesarchError(error.code, error.message, error));
    });
  }

  join(runId: string, wanted: readonly NetworkRequest[]): Promise<JoinedNetworks> {
    return this.#call("join", runId, wanted) as Promise<JoinedNetworks>;
  }

  joined(runId: string): Promise<JoinedNetworks | undefined> {
    return this.#call("joined", runId) as Promise<JoinedNetworks | undefined>;
  }

  async leave(runId: string): Promise<void> {
    await this.#call("leave", runId);
  }

  list(): Promise<string[]> {
    return this.#call("list") as Promise<string[]>;
  }

  repairFirewall(): Promise<FirewallEvents> {
    return this.#call("repairFirewall") as Promise<FirewallEvents>;
  }

  /** Pending calls never settle. */
  async kill(): Promise<void> {
    if (!this.#process.kill("SIGKILL")) return;
    await once(this.#process, "exit");
  }

  #call(method: keyof HostNetworks, ...given: readonly unknown[]): Promise<unknown> {
    const id = (this.#calls += 1);
    const waiting = Promise.withResolvers<unknown>();
    this.#waiting.set(id, waiting);
    this.#process.stdin!.write(`${JSON.stringify([id, method, ...given])}\n`);
    return waiting.promise;
  }
}
