/**
 * Hosts for tests that run `mesarch setup` and `mesarch join` as root. Each has its own network, processes, name, /etc, /var, /run
 * and /root, so this machine's files, users and systemd are out of its reach. The hosts share a switch, and have no route to any
 * other network.
 *
 * A test controls a host with these calls:
 *
 *   sh(script)        runs a script as the host's root
 *   load(url)         returns the functions of a module, which run in the host's network
 *   setLink("down")   makes the host's packets vanish
 *   cutPower()        drops the host's packets, and ends its processes
 *   boot()            brings the host back with its files
 */
import { type ChildProcess, execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
// This extends PATH, which the modules of chaos/real read when they are loaded.
import { missingProgram } from "./host-programs.ts";
import { Belongings } from "../../../chaos/real/belongings.ts";
import { makeNamespaces, type NamespacePlan, namespaces } from "../../../chaos/real/cluster/namespaces.ts";
import { find, run } from "../../../chaos/real/host/tools.ts";
import { findEtcd } from "../../../src/cli/dev/etcd-binary.ts";
import { JournaledDisk } from "./journaled-disk.ts";
import { mesarch } from "../clusters/mesarch-process.ts";
import { missingUnless, Root } from "../prerequisites.ts";
import { type Remote, RemoteModule } from "./remote-module.ts";
import { ControlGroups } from "../../../src/agent/containers/cgroups/control-groups.ts";

const THIS_CHECKOUT = join(import.meta.dirname, "../../..");
const NAMESPACES = ["--mount", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc"];
/** All hosts share Node's compile cache. Their users can write to it, but its parent directory keeps out those of this machine. */
const NODE_COMPILE_CACHE = "/run/compiled";
/** As in scripts/runner/run-job.ts, these save processor time and change no behaviour. */
const CPU_SAVING_ENV = { NODE_COMPILE_CACHE, GLIBC_TUNABLES: "glibc.malloc.hugetlb=1" };
const ENVIRONMENT = { PATH: "/run/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", HOME: "/root", ...CPU_SAVING_ENV };

/** For `test.skipIf`. */
export const Isolation = {
  missing:
    Root.missing ??
    missingProgram("ip", "nsenter", "useradd") ??
    missingUnless(
      spawnSync("unshare", ["--net", ...NAMESPACES, "sh", "-ec", "ip link add br0 type bridge; ip link add name v0 type veth peer name v1"])
        .status === 0,
      "network namespaces",
    ),
};

/**
 * Most hosts lack nftables, iptables or control groups, so their `mesarch` adds the options with which setup and join accept that.
 * It adds none if `AS_TYPED` is set, or if the release does not have the option.
 */
const WITHOUT_PACKAGES = `case "$AS_TYPED$1" in setup | join)
  if ! { command -v iptables-restore > /dev/null && [ -n "$(ls /sys/fs/cgroup)" ]; } &&
    grep -qs requireProtection /run/checkout/src/cli/config/host-options.ts; then
    set -- "$@" --no-require-protection
    case "$*" in join* | *--snapshot*) ;; *) [ -e /etc/mesarch/host.json ] || set -- "$@" --isolate-network off --restrict-access off ;; esac
  fi
esac`;

/** The programs are mounted below /run, where the daemons' users can read them. The host ends when its standard input closes. */
const BOOT = `
  disk=$1 checkout=$2
  echo "$3" > /proc/sys/kernel/hostname
  mkdir -p $disk/run $disk/root $disk/var/tmp $disk/etc
  chmod 1777 $disk/var/tmp
  [ -e $disk/etc/passwd ] || for file in passwd group nsswitch.conf ld.so.cache localtime alternatives; do [ ! -e /etc/$file ] || cp -a /etc/$file $disk/etc; done
  echo "127.0.0.1 localhost $3" > $disk/etc/hosts
  mount -t tmpfs -o mode=755 tmpfs $disk/run
  mkdir $disk/run/bin $disk/run/checkout
  cp $checkout/package.json $disk/run/checkout
  for folder in src dist proto node_modules; do
    [ ! -e $checkout/$folder ] || { mkdir $disk/run/checkout/$folder; mount --bind -o ro $checkout/$folder $disk/run/checkout/$folder; }
  done
  cache=$checkout/node_modules/.cache/hosts
  (umask 077; mkdir -p $cache/compiled); chmod 1777 $cache/compiled
  mkdir $disk${NODE_COMPILE_CACHE}; mount --bind $cache/compiled $disk${NODE_COMPILE_CACHE}
  : > $disk/run/bin/node; mount --bind "$4" $disk/run/bin/node
  : > $disk/run/bin/etcd; mount --bind "$5" $disk/run/bin/etcd
  printf '#!/bin/sh\\n%s\\nexec node %s "$@"\\n' "$9" "$6" > $disk/run/bin/mesarch
  chmod 755 $disk/run/bin/mesarch
  [ ! -d $checkout/.tools/common ] || { mkdir $disk/run/tools; mount --bind -o ro $checkout/.tools/common $disk/run/tools; }
  [ "$7" != true ] || { mkdir $disk/run/tests; mount --bind -o ro $checkout $disk/run/tests; }
  [ "$7" = true ] || mount -t tmpfs -o ro tmpfs /sys/fs/cgroup
  [ "$8" != true ] || { cat /proc/sys/kernel/random/uuid > $disk/run/boot_id; mount --bind $disk/run/boot_id /proc/sys/kernel/random/boot_id; }
  cd $disk
  for folder in etc root run var; do mount --no-mtab --no-canonicalize --rbind $folder /$folder; done
  exec 3<&0
  cat <&3 > /dev/null &
  echo booted
  wait $!`;

export interface Outcome {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

export class IsolatedHost {
  readonly name: string;
  readonly address: string;
  /** The directory of this machine that holds the host's /etc, /var and /root. */
  readonly disk: string;
  /** Undefined if that directory is on this machine's file system. */
  readonly ownDisk: JournaledDisk | undefined;
  /** The network namespace of the switch that connects the hosts. */
  readonly switchNamespace: string;
  readonly #enter: readonly string[];
  readonly #options: IsolatedHostsOptions;
  readonly #modules: RemoteModule[] = [];
  #init: ChildProcess | undefined;

  constructor(name: string, plan: NamespacePlan, directory: string, options: IsolatedHostsOptions) {
    const { diskMebibytes, savesCpu = true } = options;
    this.#options = options;
    const network = namespaces(plan);
    this.name = name;
    this.address = network.host(name);
    this.disk = join(directory, name);
    this.#enter = network.enter(name);
    this.switchNamespace = `${plan.prefix}-switch`;
    mkdirSync(this.disk, { recursive: true });
    this.ownDisk = diskMebibytes === undefined ? undefined : new JournaledDisk(this.disk, diskMebibytes);
    // Otherwise each agent would allocate gigabytes of this machine's disk.
    const variables = Object.entries({ MESARCH_RESERVE_DISK: "off", ...(savesCpu && CPU_SAVING_ENV) }).map(([key, value]) => `${key}=${value}\n`);
    if (this.ownDisk === undefined) this.write("/etc/mesarch/environment", variables.join(""));
  }

  /** The process of this machine that all of the host's processes descend from, while it is powered on. */
  get pid(): number {
    return this.#init!.pid!;
  }

  async boot(): Promise<void> {
    await this.setLink("up");
    await this.ownDisk?.mount();
    const { checkout = THIS_CHECKOUT, runsContainers = false } = this.#options;
    const program = [...mesarch.slice(0, -1), `/run/checkout/${mesarch.at(-1)}`].join(" ");
    const args = [this.disk, checkout, this.name, process.execPath, realpathSync((await findEtcd()).path), program, String(runsContainers)];
    // An agent expects to lose unsynced writes only together with its boot id.
    args.push(String(this.ownDisk !== undefined), WITHOUT_PACKAGES);
    const [nsenter, ...rest] = [...this.#enter, "unshare", ...NAMESPACES, "sh", "-ec", `umask 022; ${BOOT}`, "sh", ...args];
    this.#init = spawn(nsenter!, rest, { stdio: ["pipe", "pipe", "inherit"] });
    const [line] = await Promise.race([once(this.#init.stdout!, "data"), once(this.#init, "exit")]);
    if (String(line).trim() !== "booted") throw new Error(`${this.name} did not boot`);
  }

  /** While the link is down, packets vanish without an error, as behind a dead switch. */
  async setLink(state: "up" | "down"): Promise<void> {
    await run("ip", ["-netns", this.switchNamespace, "link", "set", `port-${this.name}`, ...(state === "up" ? ["master", "br0"] : ["nomaster"])]);
  }

  /** Like `powerOff`, but the host's peers see neither closed nor refused connections. A disk of its own loses unsynced writes. */
  async cutPower(): Promise<void> {
    await this.setLink("down");
    await this.ownDisk?.cutPower();
    await this.powerOff();
    await this.ownDisk?.unmount();
  }

  /** Ends all of the host's processes at the same moment. The files stay, and the kernel keeps answering. */
  async powerOff(): Promise<void> {
    await Promise.all(this.#modules.splice(0).map((module) => module.end("SIGKILL")));
    const init = this.#init;
    this.#init = undefined;
    if (init === undefined || init.exitCode !== null) return;
    init.stdin!.end();
    await once(init, "exit");
  }

  /** Loads a module in the host's network, until the host is powered off. It sees this machine's files, not the host's. */
  load<Module>(url: string): Remote<Module> {
    const module = new RemoteModule(this.#enter, url);
    this.#modules.push(module);
    return module.functions<Module>();
  }

  /** Writes a file by its path on the host. */
  write(path: string, text: string | Uint8Array): void {
    mkdirSync(join(this.disk, path, ".."), { recursive: true, mode: 0o755 });
    writeFileSync(join(this.disk, path), text);
  }

  /** Puts programs that scripts/install/common-programs.sh has unpacked on the host's PATH, until it is powered off. */
  async provide(...programs: readonly string[]): Promise<void> {
    for (const name of programs) {
      const wrapper = `printf '#!/bin/sh\\nexec /run/tools/wrappers/${name} "$@"\\n' > /run/bin/${name}; chmod 755 /run/bin/${name}`;
      await this.sh(`command -v ${name} || { ${wrapper}; }`);
    }
  }

  /** Runs a shell script as root, in /root. */
  run(script: string): Promise<Outcome> {
    const spaces = Object.entries({ mount: "mnt", net: "net", uts: "uts", pid: "pid_for_children" });
    const flags = spaces.map(([flag, name]) => `--${flag}=/proc/${this.#init!.pid}/ns/${name}`);
    return new Promise((resolve) => {
      execFile("nsenter", [...flags, "sh", "-ec", `cd /root\n${script}`], { env: ENVIRONMENT }, (error, out, err) =>
        resolve({ code: error === null ? 0 : Number(error.code ?? -1), out, err }),
      );
    });
  }

  /** Returns the standard output. Rejects if the script fails. */
  async sh(script: string): Promise<string> {
    const { code, out, err } = await this.run(script);
    if (code !== 0) throw new Error(`${this.name}: ${script.slice(0, 200)} exited with ${code}:\n${out}${err}`);
    // A command prints this note on a busy machine. It reaches the output of a script that redirects standard error.
    return out.replace(/^waiting for a leader: .*\n/gm, "").trim();
  }

  async json(command: string) {
    return JSON.parse(await this.sh(`mesarch ${command} -o json`));
  }
}

async function removeControlGroups(hosts: readonly IsolatedHost[]): Promise<void> {
  const groups = await ControlGroups.open("mesarch");
  const directories = hosts.map(({ disk }) => join(disk, "var/lib/mesarch/agent/runs")).filter((path) => existsSync(path));
  for (const runId of directories.flatMap((path) => readdirSync(path))) await groups?.remove(runId);
}

export interface IsolatedHostsOptions {
  /** The hosts share this machine's control groups. */
  readonly runsContainers?: boolean;
  /** Each host gets a journaled file system of this size. */
  readonly diskMebibytes?: number;
  /** The built checkout that the hosts run. Default: this one. */
  readonly checkout?: string | undefined;
  /** If false, daemons start with the environment of a real host. */
  readonly savesCpu?: boolean;
}

let sites = 0;

/** Boots hosts named h1, h2 and so on, in one subnet. */
export async function isolatedHosts(count: number, options: IsolatedHostsOptions = {}): Promise<{ hosts: IsolatedHost[]; end(): Promise<void> }> {
  const belongings = Belongings.open();
  const plan = { prefix: `hosts-${process.pid}-${(sites += 1)}`, nodes: Array.from({ length: count }, (_, index) => `h${index + 1}`) };
  await makeNamespaces(plan, belongings);
  const hosts = plan.nodes.map((name) => new IsolatedHost(name, plan, belongings.directory, options));
  // For an interrupted run. The hosts end by themselves, because their standard input closes.
  const onExit = (): void => {
    for (const name of ["switch", ...plan.nodes]) spawnSync(find("ip")!, ["netns", "delete", `${plan.prefix}-${name}`]);
    for (const host of hosts) host.ownDisk?.abandon();
    rmSync(belongings.directory, { recursive: true, force: true, maxRetries: 5 });
  };
  process.once("exit", onExit);
  await Promise.all(hosts.map((host) => host.boot()));
  return {
    hosts,
    async end() {
      await Promise.all(hosts.map((host) => host.powerOff()));
      if (options.runsContainers) await removeControlGroups(hosts);
      for (const host of hosts) host.ownDisk?.abandon();
      await belongings.undo();
      process.off("exit", onExit);
    },
  };
}
